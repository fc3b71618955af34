// Fills the cluster of SKUA_CONFIG with volumes, and with keys that are confined to them, for tests/bench/keys.py.
//
//   many_keys VOLUMES KEYS
#include <fmt/format.h>
#include <cstdio>
#include <cstdlib>
#include "client/admin/keys.h"
#include "client/process.h"
#include "client/tree/volumes.h"

using namespace skua;

namespace {

Task<Result<>> fill(client::Process& process, u64 volume_count, u64 key_count) {
    client::Client& client = process.client();
    CO_TRY_OK(co_await admin::waitForKeyLevel(client));
    std::vector<InodeId> volumes;
    for (u64 n = 0; n < volume_count; n++) {
        const client::NewVolume wish;
        CO_TRY(const auto made, co_await client::makeVolume(client, fmt::format("/volume-{}", n), wish));
        volumes.push_back(made.inode);
    }
    for (u64 n = 0; n < key_count; n++) {
        registry::AddKey add;
        add.limits.key = fmt::format("key-{}", n);
        add.limits.volume = volumes[n % volumes.size()];
        add.limits.rights = static_cast<u8>(net::Right::kWrite);
        add.secret = admin::newSecret(*process.credentials().keys);
        CO_TRY_OK(co_await admin::changeKeys(client, add));
    }
    co_return Ok{};
}

int fail(const std::string& why) {
    std::fprintf(stderr, "many_keys: %s\n", why.c_str());
    return 1;
}

} // namespace

int main(int argc, char** argv) {
    if (argc != 3 || std::atoi(argv[1]) < 1) return fail("usage: many_keys VOLUMES KEYS");
    client::ProcessOptions options;
    options.administrator = "many_keys";
    auto process = client::Process::make(std::move(options));
    if (!process) return fail(process.error().message());
    const Result<> done = (*process)->run(fill(**process, std::stoull(argv[1]), std::stoull(argv[2])));
    return done ? 0 : fail(done.error().message());
}
