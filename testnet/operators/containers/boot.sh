#!/bin/sh
# usage: boot.sh NAME ADDRESS CGROUP IMAGES
#
# Starts containerd and a kubelet. machine.py runs this script in new namespaces, in the directory with the machine's settings.
set -eu
name=$1
address=$2
cgroup=$3
images=$4

hostname "$name"
echo 1 > /proc/sys/net/ipv4/ip_forward

# Both programs write to these directories, whatever their settings.
mkdir lib log
mount --bind lib /var/lib
mount --bind log /var/log
mount -t tmpfs tmpfs /run

# A kubelet requires these values, and would set them for the whole machine. It sees read-only files instead.
mkdir /run/sysctl
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  key=${setting%=*}
  echo "${setting#*=}" > "/run/sysctl/${key##*/}"
  mount --bind -o ro "/run/sysctl/${key##*/}" "/proc/sys/$key"
done

# The kubelet manages everything below its root group, so each machine gets its own.
awk '$3 == "cgroup" { print $2 }' /proc/self/mounts | while read -r hierarchy; do
  for group in "$hierarchy/$cgroup" "$hierarchy/$cgroup/system"; do
    mkdir "$group"
    if [ -f "$group/cpuset.cpus" ]; then
      cat "$hierarchy/cpuset.cpus" > "$group/cpuset.cpus"
      cat "$hierarchy/cpuset.mems" > "$group/cpuset.mems"
    fi
  done
  echo $$ > "$hierarchy/$cgroup/system/cgroup.procs"
done

containerd --config containerd.toml > containerd.log 2>&1 &
until [ -S /run/containerd/containerd.sock ]; do
  kill -0 $!
  sleep 1
done
ctr --namespace k8s.io images import "$images"
exec kubelet --config kubelet.json --kubeconfig kubeconfig --node-ip "$address"
