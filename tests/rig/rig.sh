#!/bin/bash
# A SkuaFS cluster on slow hardware: six machines (1..6) with two throttled disks each, and a client (c), in network namespaces.
# As root; needs cgroup-v1 blkio, loop devices and tbf.
#
#   rig.sh up WORK [BIN]               builds it in the folder WORK; with BIN (the binaries) SkuaFS runs, mounted at WORK/mnt
#   rig.sh down WORK                   removes all of it
#   rig.sh name WORK                   prints the name of its cgroup, with which those of its namespaces begin
#   rig.sh on WORK MACHINE COMMAND...  runs a command on a machine: rig.sh on WORK c skua status
#   rig.sh mount WORK [OPTIONS]        mounts anew, so that the client's caches are empty
#   rig.sh disk WORK M D MB_S IOPS     sets the speed of disk D (0, 1) of machine M
#   rig.sh link WORK MACHINE MBIT      sets the speed of a link, in both directions
#   rig.sh delay WORK MICROSECONDS     adds so much to the client's round trip (builds delay.c); 0 removes it
#
# The throttle knows no seeks, counts reads and writes separately, lets 0.1 s of work pass at once after a pause, and does not
# slow what kernel threads write (ext4's journal, write-back). Metadata is on the disk of WORK, unthrottled.
# Disks that seek (builds hdd.c, needs libfuse3-dev), without the throttle: SEEK_US=8000 DISK_MB_S=0 DISK_IOPS=0 rig.sh up ...
set -euo pipefail
: "${DISK_MB_S:=20}" "${DISK_IOPS:=100}" "${SERVER_MBIT:=400}" "${CLIENT_MBIT:=2000}"
: "${MKFS:=mkfs.ext4 -T largefile -J size=64 -E lazy_journal_init=1,lazy_itable_init=0}"      # or "mkfs.xfs -s size=4096 -l size=64m"
[ $# -ge 2 ] || { sed -n '2,16s/^# \?//p' "$0"; exit 2; }
SELF=$(realpath "$0") W=$(realpath -m "$2")
RIG=rig$(cksum <<<"$W" | cut -c1-6)     # names namespaces and the cgroup, so that rigs can coexist
GROUP=/sys/fs/cgroup/blkio/$RIG MACHINES="1 2 3 4 5 6"

address() { echo "10.77.0.${1/c/100}"; }
switch() { ip netns exec "$RIG-switch" "$@"; }
await() { for _ in $(seq 300); do "$@" &>/dev/null && return; sleep 0.2; done; echo "timed out: $*" >&2; return 1; }
start() { setsid "$SELF" on "$W" "${@:2}" >>"$W/$1.log" 2>&1 </dev/null & echo $! >"$W/$1.pid"; }   # NAME MACHINE COMMAND...
helper() { [ -x "$W/$1" ] || cc -O2 -D_FILE_OFFSET_BITS=64 -o "$W/$1" "$(dirname "$SELF")/$1.c" "${@:2}"; echo "$W/$1"; }
runs() { [ -f "$W/$1.pid" ] && grep -qxf "$W/$1.pid" "$GROUP/cgroup.procs"; }
ended() { ! runs "$1"; }
stop() { if runs "$1"; then kill "$(<"$W/$1.pid")" || :; await ended "$1"; sleep 0.2; fi; }

on() {
    echo $$ >"$GROUP/cgroup.procs"
    PATH=$W/bin:$PATH SKUA_CONFIG=$W/m1/etc/skua/skua.conf exec nsenter --net="/run/netns/$RIG-$1" "${@:2}"
}

disk() {
    local device; device=$(mountpoint -d "$W/m$1/disk$2")
    for way in read write; do
        echo "$device $(($3 * 1000000))" >"$GROUP/blkio.throttle.${way}_bps_device"
        echo "$device $4" >"$GROUP/blkio.throttle.${way}_iops_device"
    done
}

link() {
    tc -n "$RIG-$1" qdisc replace dev eth0 root tbf rate "$2mbit" burst 128kb latency 20ms
    tc -n "$RIG-switch" qdisc replace dev "to$1" root tbf rate "$2mbit" burst 128kb latency 20ms
}

delay() {   # client - bridge "far" - tap0 - relay - tap1 - bridge "lan"
    stop delay
    if [ "$1" = 0 ]; then switch ip link set toc master lan; return; fi
    start delay switch "$(helper delay)" tap0 tap1 $(($1 / 2))
    await switch ip link set tap1 master lan up
    switch ip link set tap0 master far up
    switch ip link set toc master far
}

mount_() {
    if mountpoint -q "$W/mnt"; then umount "$W/mnt"; fi
    stop mount
    start mount c skua-fuse -f --monitor 127.0.0.1:9720 ${1:+-o "$1"} "$W/mnt"
    await mountpoint -q "$W/mnt"
}

hardware() {
    mkdir "$GROUP" "$W/mnt"
    ip netns add "$RIG-switch"
    for bridge in lan far; do switch ip link add $bridge up type bridge; done
    for m in $MACHINES c; do
        ip netns add "$RIG-$m"
        switch ip link add "to$m" up master lan type veth peer eth0 netns "$RIG-$m"
        printf 'link set lo up\nlink set eth0 up\naddr add %s/24 dev eth0\nroute change 10.77.0.0/24 dev eth0 congctl cubic\n' \
            "$(address "$m")" | ip -n "$RIG-$m" -batch -      # CUBIC is Debian's default
        link "$m" "$SERVER_MBIT"
    done
    link c "$CLIENT_MBIT"
    for m in $MACHINES; do for d in 0 1; do
        mkdir -p "$W/m$m/disk$d"
        truncate -s 64G "$W/m$m/disk$d.img"     # sparse
        $MKFS -q "$W/m$m/disk$d.img"
        [ -z "${SEEK_US:-}" ] || "$(helper hdd -lfuse3)" "$W/m$m/disk$d.img" "$SEEK_US" 200
        local loop; loop=$(losetup --find --show --direct-io=on --sector-size 4096 "$W/m$m/disk$d.img")
        mount "$loop" "$W/m$m/disk$d" || { losetup -d "$loop"; exit 1; }
        losetup -d "$loop"                      # takes effect when it is unmounted
        disk "$m" "$d" "$DISK_MB_S" "$DISK_IOPS"
    done; done
}

servers() {     # as in docs/operating/deploy.md; each machine has its own /etc and /var/lib
    ln -s "$(realpath "$1")" "$W/bin"
    local new="--machines 6 --metadata $(address 1),$(address 2),$(address 3)"
    for m in $MACHINES; do
        mkdir -p "$W/m$m/etc/skua" "$W/m$m/lib"
        cp /etc/ld.so.cache "$W/m$m/etc"
        [ "$m" = 1 ] || cp -p "$W"/m1/etc/skua/{skua.conf,cluster.key,client.key} "$W/m$m/etc/skua"
        start "m$m" "$m" unshare --mount sh -c "umount -acil -t fuse.skua     # copies would keep their drivers alive
            mount --bind $W/m$m/lib /var/lib && mount --bind $W/m$m/etc /etc &&
            exec skua setup --foreground --name m$m --address $(address "$m") $new $W/m$m/disk0 $W/m$m/disk1"
        await test -s "$W/m$m/etc/skua/server.env"
        new=
    done
    whole() { "$SELF" on "$W" c skua status --json | python3 -c 'import json, sys; s = json.load(sys.stdin)
sys.exit(not (s["healthy"] and sum(d["up"] for d in s["disks"]) == 12))'; }
    await whole
    mount_ ""
}

down() {
    [ -f "$W/.rig" ] || { echo "$W is no rig" >&2; exit 1; }
    umount -l "$W"/mnt* "$W/tracefs" 2>/dev/null || :
    empty() { xargs -r kill -9 <"$GROUP/cgroup.procs"; rmdir "$GROUP"; }     # only `on` puts processes there
    [ ! -d "$GROUP" ] || await empty
    for d in "$W"/m?/disk? "$W"/m?/disk?.img; do if mountpoint -q "$d"; then umount -l "$d"; fi; done
    for m in $MACHINES c switch; do ip netns del "$RIG-$m" 2>/dev/null || :; done
    rm -rf --one-file-system "$W"
}

case $1 in
up) mkdir "$W"; touch "$W/.rig"; hardware; [ -z "${3:-}" ] || servers "$3" ;;
name) echo "$RIG" ;;
mount) mount_ "${3:-}" ;;
down | on | disk | link | delay) "$1" "${@:3}" ;;
*) exec "$SELF" ;;
esac
