// Runs calls on client/vfs for tests/posix/library.py: one JSON array [name, argument...] per line of standard input, and
// [errno, value] per line of output. Bytes are in hexadecimal. The cluster is that of SKUA_CONFIG; any argument means
// durable=fsync.
#include <unistd.h>
#include <iostream>
#include <nlohmann/json.hpp>
#include "client/process.h"
#include "client/vfs/commit/leaving.h"
#include "client/vfs/listing.h"
#include "client/vfs/paths/paths.h"

namespace skua::vfs {
namespace {

using Json = nlohmann::json;

std::string hexOf(std::string_view bytes) {
    std::string text;
    for (const u8 byte : bytes) text.append({"0123456789abcdef"[byte >> 4], "0123456789abcdef"[byte & 15]});
    return text;
}

std::string bytesOf(const std::string& hex) {
    const auto digit = [](char c) { return c <= '9' ? c - '0' : c - 'a' + 10; };
    std::string bytes;
    for (std::size_t i = 0; i + 1 < hex.size(); i += 2) bytes += static_cast<char>(digit(hex[i]) << 4 | digit(hex[i + 1]));
    return bytes;
}

struct Calls {
    Task<Result<>> run(Json words);
    Task<Result<>> onNode(std::string what, NodePtr node, u64 file, Json words);

    Vfs& vfs;
    Call call{{getuid(), getgid(), getpid(), 022}};
    Paths paths{vfs, call};
    std::deque<File> files{};
    Json value{};
};

Task<Result<>> Calls::onNode(std::string what, NodePtr node, u64 file, Json words) {
    const std::string name = words[2].is_string() ? words[2].get<std::string>() : "";
    if (what == "stat" || what == "lstat") {
        CO_TRY_OK(co_await vfs.attributes.refresh(node));
        const struct stat st = vfs.attributes.statOf(*node);
        const auto ns = [](timespec t) { return t.tv_sec * 1'000'000'000 + t.tv_nsec; };
        value = Json::array({st.st_mode, st.st_nlink, st.st_uid, st.st_gid, st.st_size, ns(st.st_atim), ns(st.st_mtim)});
    } else if (what == "readlink") {
        CO_TRY(value, co_await vfs.names.readLink(node));
    } else if (what == "listdir") {
        if (!node->directory()) co_return Error(Code::NotDirectory);
        Listing listing(vfs, node);
        value = Json::array();
        const Listing::Visit add = [this](const Listing::Item& item, u64) { return value.push_back(item.name), true; };
        Result<> done = Ok{};
        for (u64 at = ~0ull; done && at != value.size();) {
            at = value.size();
            done = co_await listing.read(at, false, add);
        }
        co_await listing.close();
        co_return done;
    } else if (what == "getxattr") {
        CO_TRY(const std::string bytes, co_await getXattr(vfs, node, name));
        value = hexOf(bytes);
    } else if (what == "listxattr") {
        CO_TRY(value, co_await listXattr(vfs, node));
    } else if (what == "setxattr") {
        const std::string bytes = bytesOf(words[3]);
        co_return co_await setXattr(vfs, call, node, name, bytes, 0);
    } else if (what == "removexattr") {
        co_return co_await removeXattr(vfs, call, node, name);
    } else {
        AttributeChange change;
        if (what == "chmod") change.mode = words[2].get<u32>();
        else if (what == "truncate") change.size = words[2].get<u64>();
        else change.atime = Wall{words[2].get<u64>()}, change.mtime = Wall{words[3].get<u64>()};
        co_return co_await changeAttributes(vfs, call, node, change, file);
    }
    co_return Ok{};
}

Task<Result<>> Calls::run(Json words) {
    value = nullptr;
    const std::string what = words[0];
    const auto number = [&words](std::size_t i) { return words[i].get<u64>(); };
    const std::string text = words[2].is_string() ? words[2].get<std::string>() : "";
    if (words[1].is_number()) {
        File& file = files.at(number(1));
        if (what == "close") co_return co_await file.close(call);
        if (what == "fsync") co_return co_await file.sync(call);
        if (what == "truncate") co_return co_await file.truncate(call, number(2));
        if (what == "fallocate") co_return co_await file.fallocate(call, static_cast<int>(number(2)), number(3), number(4));
        if (what == "flock") {
            FileLock wanted;
            wanted.type = number(2) ? LockType::kExclusive : LockType::kNone;
            co_return co_await file.lock(call, wanted, false);
        }
        if (what == "pwrite") {
            const std::string bytes = bytesOf(text);
            const std::span<const u8> all(reinterpret_cast<const u8*>(bytes.data()), bytes.size());
            co_return co_await file.pwrite(call, number(3), all);
        }
        if (what != "pread") co_return co_await onNode(what, file.node(), file.number(), words);
        CO_TRY(const std::vector<Buffer> pieces, co_await file.pread(call, number(3), number(2)));
        std::string hex;
        for (const Buffer& piece : pieces) hex += hexOf(piece.view());
        value = hex;
        co_return Ok{};
    }
    const std::string path = words[1];
    if (what == "open") {
        value = files.size();
        File& file = files.emplace_back(vfs);
        co_return co_await paths.open(file, path, static_cast<int>(number(2)), static_cast<u32>(number(3)));
    }
    if (what == "make") {
        const NewName wanted{"", static_cast<u32>(number(3)), 0, text};
        co_return co_await paths.make(path, wanted);
    }
    if (what == "link") co_return co_await paths.link(path, text);
    if (what == "unlink") co_return co_await paths.unlink(path);
    if (what == "rmdir") co_return co_await paths.rmdir(path);
    if (what == "rename") co_return co_await paths.rename(path, text, static_cast<unsigned>(number(3)));
    const auto follow = what == "lstat" || what == "readlink" ? client::Follow::kNotLast : client::Follow::kLast;
    CO_TRY(const Paths::Found found, co_await paths.find(path, follow));
    co_return co_await onNode(what, found.node, 0, words);
}

} // namespace
} // namespace skua::vfs

int main(int argc, char**) {
    using namespace skua;
    auto process = client::Process::make({});
    if (!process) {
        std::cerr << process.error().message() << '\n';
        return 1;
    }
    std::ios::sync_with_stdio(false);
    vfs::Front front;
    vfs::Options options;
    options.async_close = argc > 1;
    vfs::Vfs files((*process)->client(), front, options);
    files.startBackground();
    vfs::Calls calls{files};
    for (std::string line; std::getline(std::cin, line);) {
        const Result<> done = (*process)->run(calls.run(vfs::Json::parse(line)));
        const int errnum = !done && vfs::isSymlinkLoop(done.error()) ? ELOOP : toErrno(done.code());
        std::cout << vfs::Json::array({errnum, calls.value}).dump() << std::endl;
    }
    (void)(*process)->run(commitAll(files, std::make_shared<Event>()));
    const bool lost = !uncommitted(files).empty();
    (void)(*process)->run(files.finish(std::make_shared<Event>()));
    return lost;
}
