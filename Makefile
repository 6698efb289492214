# One-liners over `cargo xtask`; the logic is in xtask/.
CARGO ?= cargo

.PHONY: demo demo-k8s test test-system soak check advisories docs dist fix interop qualify setup

demo: rust ## step-by-step demo from scratch: three monitors, the ceph CLI, a leader failure
	$(CARGO) run --profile demo --package xtask -- demo

demo-k8s: rust ## demo on a local Kubernetes cluster (or that of KUBECONFIG): chart, a whole Ceph cluster, a dead node
	$(CARGO) run --profile demo --package xtask -- k8s demo

test: rust ## the tests that need no root: unit, store and daemon tests, samples of the simulator and crash points
	$(CARGO) xtask test

test-system: rust ## as root: a fixed list of tests with Ceph 16, 18 and 20, the nemesis, the thrash, Kubernetes and the simulator
	$(CARGO) xtask test-system

soak: rust ## suites in full, with fresh seeds: PART="store sim" (default: all, for many hours), SEED=7, PROFILE=dev
	$(CARGO) xtask soak $(if $(SEED),--seed $(SEED)) $(if $(PROFILE),--profile $(PROFILE)) $(PART)

check: rust ## format, tidy, clippy and the dependency policy
	$(CARGO) xtask check

advisories: rust ## check the dependencies against the RustSec database, which needs the internet
	$(CARGO) xtask advisories

docs: rust ## build the docs as a site in target/site/book
	$(CARGO) xtask site

dist: rust ## build the packages in target/dist/packages
	$(CARGO) xtask dist

fix: rust ## format, and apply automatic lint fixes
	$(CARGO) xtask fix

interop: rust ## only the interop tests against Ceph
	$(CARGO) xtask interop

qualify: rust ## as root: compare a Ceph image with moncluster: IMAGE=quay.io/ceph/ceph:v19
	command -v skopeo >/dev/null || { apt-get update -q && apt-get install -q -y --no-install-recommends skopeo; }
	mkdir -p target && skopeo copy docker://$(IMAGE) oci-archive:target/qualify.tar
	$(CARGO) xtask qualify target/qualify.tar

setup: rust ## install the packages that the build needs
	$(CARGO) xtask setup

.PHONY: rust
rust:
	@command -v $(CARGO) >/dev/null || { echo "cargo is missing: install Rust from https://rustup.rs, then try again"; exit 1; }
	@command -v cc >/dev/null || { [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null && apt-get update -q && apt-get install -q -y --no-install-recommends gcc libc6-dev; } || { echo "a C linker is missing: apt-get install gcc libc6-dev"; exit 1; }
