#!/bin/sh
# system.sh add|remove PREFIX [ROOT]: links the files of an installation below PREFIX into the folders where mount(8), umount(8) and
# systemd look. ROOT is put before all paths, as DESTDIR is. Files of another installation, such as the package, are left alone.
set -eu
verb=$1 prefix=$2 root=${3:-}
sbin=$(realpath /sbin)
unit=$prefix/lib/systemd/system/umount-skua.service

link() {
    if [ "$verb" = remove ]; then
        if [ "$(readlink "$root$2")" = "$1" ]; then rm "$root$2"; fi
    elif [ ! -e "$root$2" ]; then
        { install -d "$(dirname "$root$2")" && ln -sf "$1" "$root$2"; } || echo "as root, run: ln -s $1 $2" >&2
    fi
}
link "$prefix/libexec/skua/skua-fuse" "$sbin/mount.fuse.skua"
link "$prefix/libexec/skua/skua-fuse" "$sbin/umount.fuse.skua"
case $prefix in
    /usr | /usr/local) ;; # systemd looks there by itself
    *)
        link "$unit" /etc/systemd/system/umount-skua.service
        link "$unit" /etc/systemd/system/multi-user.target.wants/umount-skua.service
        ;;
esac
if [ "$verb" = add ] && [ -z "$root" ] && [ -d /run/systemd/system ] && [ "$(id -u)" = 0 ]; then
    systemctl daemon-reload && systemctl start --no-block umount-skua.service || true
fi
