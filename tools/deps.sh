#!/bin/sh
# deps.sh GROUP...: installs what is missing of these groups. It says nothing when all is there.
#
#   build          what the programs need; `make` installs nothing else
#   compile-tests  libraries of the tests, and the sanitizers
#   lint           formatters and analysers
#   wheel          for the Python package
#   arm64          the libraries of `build` and `compile-tests` for ARM64, unpacked into build/sysroot-arm64
#   test           what single tests use; if one of these cannot be installed, its test is skipped and says why
#   long           the same for `make test-long` and `make bench`
set -eu
build_packages="make python3 binutils clang-19 lld-19 librocksdb-dev libgflags-dev libsnappy-dev zlib1g-dev libbz2-dev liblz4-dev libzstd-dev
liburing-dev libfuse3-dev fuse3 libisal-dev libssl-dev libxxhash-dev nlohmann-json3-dev libspdlog-dev libfmt-dev libcli11-dev libjemalloc-dev
libboost-dev libpugixml-dev"
# llvm-19 finds the names of functions, by which tests/tsan.supp knows them.
compile_test_packages="libgtest-dev libbenchmark-dev librapidcheck-dev libcpp-httplib-dev libclang-rt-19-dev llvm-19"
lint_packages="git clang-format-19 clang-tidy-19 mypy python3-pip"
# The libraries are PostgreSQL's.
test_packages="git pkg-config ccache spin fio sqlite3 rsync attr acl psmisc zstd curl mmdebstrap systemd-container python3-pip python3-venv gcc
libc6-dev iproute2 e2fsprogs procps chromium libpq5 libreadline8 libxml2 libicu72 tzdata rclone openssl"
long_packages="restic wrk python3-torch qemu-user qemu-system-x86"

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

# pip_into FOLDER WHAT_IS_MISSED PACKAGE...
pip_into() {
    folder=build/$1 missed=$2
    shift 2
    [ "$(cat "$folder/.wanted" 2>/dev/null)" != "$*" ] || return 0
    if /usr/bin/python3 -m pip install --quiet --root-user-action=ignore --upgrade --target "$folder" "$@"; then echo "$*" > "$folder/.wanted"
    else echo "pip could not install $*, so $missed will be skipped" >&2; fi
}

install_for_tests() {
    install_missing $test_packages || echo "the tests that need these packages will be skipped" >&2
    # Some tests download packages, and images of containers often come without apt's lists.
    if [ -z "$(apt-get indextargets 'Created-By: Packages')" ]; then
        as_root apt-get update -q || echo "the tests that download packages will be skipped" >&2
    fi
    if ! ls /usr/lib/postgresql/*/bin/pgbench >/dev/null 2>&1 && [ ! -d build/postgresql ]; then
        unpack_postgresql || echo "PostgreSQL could not be fetched, so its tests will be skipped" >&2
    fi
    # Debian 12's boto3 is too old to send checksums in trailers, and s3fs needs a botocore of its own choice.
    pip_into s3-clients "the tests of the S3 gateway" boto3==1.45.8 botocore==1.45.8
    # pyarrow would refuse the NumPy of Debian 12, if that is installed.
    pip_into s3-data-clients "their tests" s3fs==2026.9.0 aiobotocore==3.10.0 pyarrow==27.0.0 numpy==2.4.6
    pip_into python-clients "the tests of the Python package" fsspec==2026.9.0 pandas==3.1.2 pyarrow==27.0.0 numpy==2.4.6 dask==2026.11.0 pytest==9.2.0
}

# This changes nothing on the machine itself.
unpack_arm64() {
    root=build/sysroot-arm64
    rm -rf $root.new
    wanted=$(printf '%s\n' libstdc++-12-dev $build_packages libgtest-dev librapidcheck-dev libcpp-httplib-dev | grep -e '-dev$' | paste -sd,)
    apt-get indextargets --format 'deb $(REPO_URI) $(CODENAME) $(COMPONENT)' 'Created-By: Packages' 'Origin: Debian' | sort -u |
        mmdebstrap --quiet --variant=extract --architectures=arm64 --include="$wanted" --format=directory bookworm $root.new -
    find $root.new -type l -lname '/*' | while read -r link; do ln -sfnr "$root.new$(readlink "$link")" "$link"; done
    mv $root.new $root
}

mkdir -p build
exec 9> build/.deps-lock # make may ask for several groups at once, and apt would refuse that
flock 9
for group; do
    case $group in
        build)
            stamp=build/.deps-ok
            [ "$(cat $stamp 2>/dev/null)" != "$build_packages" ] || continue
            install_missing $build_packages
            echo "$build_packages" > $stamp ;;
        compile-tests) install_missing $compile_test_packages ;;
        lint)
            install_missing $lint_packages
            pip_into tools "the checks of Python" ruff==0.17.8 ;; # Debian 12 has no ruff.
        wheel) install_missing python3-pip ;;
        arm64) [ -d build/sysroot-arm64 ] || { install_missing mmdebstrap; unpack_arm64; } ;;
        test) install_for_tests ;;
        long)
            install_missing $long_packages || echo "the tests and figures that need these packages will be skipped" >&2
            pip_into s3-long-clients "their tests" awscli==1.46.3 duckdb==1.5.5 duckdb-extension-httpfs==1.5.5 deltalake==1.7.0 s3cmd==2.4.0 ;;
        *) echo "deps.sh: there is no group '$group'" >&2; exit 2 ;;
    esac
done
