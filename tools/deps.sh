#!/bin/sh
# Installs what building, testing and using SkuaFS needs. It says nothing when all is there.
# --quick leaves out what only single tests use. If one of those cannot be installed, its test is skipped and says why.
# --long adds what only `make test-long` and `make bench` use.
# llvm-19 is for the sanitizers: it finds the names of functions, by which tests/tsan.supp knows them.
set -eu
packages="make git pkg-config python3 clang-19 lld-19 clang-format-19 clang-tidy-19 libclang-rt-19-dev llvm-19 librocksdb-dev liburing-dev
libfuse3-dev fuse3 libisal-dev libssl-dev libxxhash-dev nlohmann-json3-dev libspdlog-dev libfmt-dev libcli11-dev libgtest-dev
libbenchmark-dev librapidcheck-dev libjemalloc-dev libcpp-httplib-dev libboost-dev libpugixml-dev ccache spin fio sqlite3 rsync attr acl psmisc zstd curl
dpkg-dev mmdebstrap systemd-container mypy python3-pip"
# The libraries are PostgreSQL's.
test_packages="gcc libc6-dev iproute2 e2fsprogs procps chromium libpq5 libreadline8 libxml2 libicu72 tzdata rclone openssl"
stamp="build/.deps-ok"
here=$(cksum < "$0")
if [ "${1:-}" = --quick ] && [ -f "$stamp" ] && [ "$(cat "$stamp")" = "$here" ]; then exit 0; fi

as_root() {
    if [ "$(id -u)" = 0 ]; then "$@"; else sudo -n "$@"; fi
}
install_missing() {
    missing=""
    for p in "$@"; do
        [ "$(dpkg-query -W -f='${db:Status-Status}' "$p" 2>/dev/null || true)" = installed ] || missing="$missing $p"
    done
    [ -n "$missing" ] || return 0
    echo "installing what is missing:$missing"
    if ! as_root true 2>/dev/null; then
        echo "not root and no password-less sudo: please run" >&2
        echo "  sudo apt-get install -y --no-install-recommends$missing" >&2
        return 1
    fi
    as_root apt-get update -q && as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends $missing
}
# Installing the package would start a database server on this machine.
unpack_postgresql() (
    scratch=$(mktemp -d build/postgresql-XXXXXX) || exit
    trap 'rm -rf "$scratch"' EXIT
    (cd "$scratch" && apt-get download -qq postgresql-15 postgresql-client-15) || exit
    for package in "$scratch"/*.deb; do dpkg -x "$package" "$scratch/files" || exit; done
    mv -T "$scratch/files" build/postgresql
)

install_missing $packages
mkdir -p build
echo "$here" > "$stamp"
[ "${1:-}" != --quick ] || exit 0

install_missing $test_packages || echo "the tests that need these packages will be skipped" >&2
# Some tests download packages, and images of containers often come without apt's lists.
if [ -z "$(apt-get indextargets 'Created-By: Packages')" ]; then
    as_root apt-get update -q || echo "the tests that download packages will be skipped" >&2
fi
if ! ls /usr/lib/postgresql/*/bin/pgbench >/dev/null 2>&1 && [ ! -d build/postgresql ]; then
    unpack_postgresql || echo "PostgreSQL could not be fetched, so its tests will be skipped" >&2
fi
# Debian 12's boto3 is too old to send checksums in trailers.
if [ ! -d build/s3-clients/boto3 ]; then
    /usr/bin/python3 -m pip install --quiet --root-user-action=ignore --target build/s3-clients boto3==1.45.8 botocore==1.45.8 ||
        echo "boto3 could not be installed with pip, so the tests of the S3 gateway will be skipped" >&2
fi
# s3fs needs a botocore of its own choice.
if [ ! -d build/s3-data-clients/s3fs ]; then
    /usr/bin/python3 -m pip install --quiet --root-user-action=ignore --target build/s3-data-clients s3fs==2026.9.0 aiobotocore==3.10.0 pyarrow==27.0.0 ||
        echo "s3fs and pyarrow could not be installed with pip, so their tests will be skipped" >&2
fi
if [ "${1:-}" = --long ]; then
    install_missing restic wrk || echo "the tests and figures that need these packages will be skipped" >&2
    [ -d build/s3-long-clients/awscli ] || /usr/bin/python3 -m pip install --quiet --root-user-action=ignore --target build/s3-long-clients \
        awscli==1.46.3 duckdb==1.5.5 duckdb-extension-httpfs==1.5.5 deltalake==1.7.0 s3cmd==2.4.0 ||
        echo "further S3 clients could not be installed with pip, so their tests will be skipped" >&2
fi
# Debian 12 has no ruff.
if [ ! -x build/tools/bin/ruff ]; then
    /usr/bin/python3 -m pip install --quiet --root-user-action=ignore --target build/tools ruff==0.17.8 ||
        echo "ruff could not be installed with pip, so Python will not be checked with it" >&2
fi
