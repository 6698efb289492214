#!/bin/busybox sh
# The guest's init: runs each line of the serial console as a command, and prints "@" with its exit code.
/bin/busybox --install -s /bin
ln -s /bin/busybox /sbin/modprobe
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
modprobe -a crc32c_generic virtio_pci virtio_net rbd ceph
# lo stays down, so that 127.0.0.1 is the host's, through QEMU's user network.
echo 1 >/proc/sys/net/ipv4/conf/all/route_localnet
ip addr add 10.0.2.15/24 dev eth0
ip link set eth0 up
ip route add default via 10.0.2.2
stty -echo
uname -r
echo @0
while read -r line; do
    (eval "$line") </dev/null 2>&1
    printf '\n@%s\n' $?
done
