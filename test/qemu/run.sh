#!/usr/bin/env bash
# Runs the tests of the tunnel, or the command that is given, under Debian's kernel in QEMU: for machines whose own kernel has
# no WireGuard or IPVS. The guest sees this machine's files, keeps what it writes in memory, and has no network.
#
# The guest's clock advances by a nanosecond for each instruction. So timeouts and speeds depend neither on the
# emulator nor on this machine's other work.
set -euo pipefail
cd "$(dirname "$0")/../.."
for program in qemu-system-x86_64 busybox depmod; do
  command -v "$program" >/dev/null ||
    { echo "there is no $program: apt-get install qemu-system-x86 busybox-static kmod" >&2; exit 1; }
done
[ $# -gt 0 ] || set -- node_modules/.bin/mocha --no-config --timeout 600000 \
  --fail-zero test/docker/network/tunnel.test.ts
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

package=$(apt-cache depends linux-image-amd64 | sed -n 's/ *Depends: //p')
version=${package#linux-image-}
(cd "$scratch" && apt-get download -qq -o APT::Sandbox::User=root "$package" && dpkg-deb -x ./*.deb kernel)
depmod -b "$scratch/kernel" "$version"

initrd=$scratch/initrd
mkdir -p "$initrd"/{host,memory,root}
cp "$(command -v busybox)" "$initrd"
modules=$(modprobe -d "$scratch/kernel" -S "$version" -a --show-depends virtio_pci 9pnet_virtio 9p overlay |
  awk '$1 == "insmod" && !seen[$2]++ { print $2 }')
xargs cp -t "$initrd" <<<"$modules"
cat >"$initrd/init" <<END
#!/busybox sh
for module in $(xargs -n 1 basename <<<"$modules" | xargs); do /busybox insmod /\$module; done
/busybox mount -t 9p -o ro,trans=virtio,cache=loose,msize=512000 host /host
/busybox mount -t tmpfs memory /memory
/busybox mkdir /memory/upper /memory/work
/busybox mount -t overlay -o lowerdir=/host,upperdir=/memory/upper,workdir=/memory/work root /root
/busybox mount -t devtmpfs dev /root/dev
exec /busybox switch_root /root /bin/bash $scratch/guest
END
cat >"$scratch/guest" <<END
export PATH=${PATH@Q} HOME=/tmp SKEP_CI=1 SKEP_EMULATED=1
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t cgroup2 cgroup /sys/fs/cgroup
mkdir -p /lib/modules /dev/pts
mount -t devpts pts /dev/pts
ln -s /proc/self/fd /dev/fd
ln -s fd/0 /dev/stdin
mount --bind $scratch/kernel/lib/modules /lib/modules
for directory in /run /tmp; do mount -t tmpfs memory \$directory; done
# In an emulator, loading them on demand takes longer than a node waits for a tool.
modprobe -a tun veth bridge vxlan wireguard xfrm_user nf_conntrack_netlink \\
  br_netfilter ip_vs ip_vs_rr nft_{chain_nat,compat,ct,fib_ipv4,fib_ipv6,hash,masq,nat,numgen,redir,reject_ipv4,reject_ipv6}
ip link set lo up
cd ${PWD@Q} && ${*@Q} </dev/null 2>&1 | cat
echo "exit status \${PIPESTATUS[0]}"
busybox poweroff -f
END
chmod +x "$initrd/init"
(cd "$initrd" && find . | busybox cpio -o -H newc 2>/dev/null) >"$scratch/initrd.cpio"

qemu-system-x86_64 -cpu Westmere -smp 1 -icount shift=0 -m 4G -nic none -no-reboot -display none -serial stdio \
  -kernel "$scratch/kernel/boot/vmlinuz-$version" -initrd "$scratch/initrd.cpio" \
  -append 'console=ttyS0 loglevel=1 panic=-1 mitigations=off' \
  -virtfs local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap </dev/null | tee "$scratch/output"
grep -q '^exit status 0' "$scratch/output"
