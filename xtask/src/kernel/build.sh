# Downloads a Debian kernel package, and writes vmlinuz and initramfs into the current directory.
# $INIT is the guest's /init. $KERNEL_PACKAGE replaces the package that linux-image-amd64 depends on.
set -eu
package=${KERNEL_PACKAGE:-$(apt-cache depends linux-image-amd64 | sed -n 's/^ *Depends: \(linux-image-.*\)/\1/p' | head -n 1)}
apt-get download "${package:?apt does not know linux-image-amd64}"
dpkg-deb -x ./*.deb package
modules=$(find package -type d -path '*/lib/modules/*' -prune)
version=${modules##*/}
mkdir -p "tree/lib/modules/$version" tree/bin tree/sbin tree/dev tree/proc tree/sys tree/mnt tree/tmp
# All of crypto/ is needed, because the kernel loads ciphers by name when it first uses them.
(cd "$modules" && find . -type f | grep -E \
    '^./modules\.|^./kernel/(crypto|lib|net/ceph|net/dns_resolver|drivers/virtio|fs/(ceph|netfs|fscache))/|/(rbd|virtio_net|(net_)?failover)\.ko' |
    cpio -pdm --quiet "$OLDPWD/tree/lib/modules/$version")
find tree -name '*.ko.xz' -exec xz -d {} +
depmod -b tree "$version" 2>/dev/null
cp "$(command -v busybox)" tree/bin/
printf '%s' "$INIT" >tree/init
chmod +x tree/init
(cd tree && find . | cpio -o -H newc --quiet) >initramfs
cp package/boot/vmlinuz-* vmlinuz
rm -r ./*.deb package tree
