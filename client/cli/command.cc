#include "client/cli/command.h"

#include <dirent.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <nlohmann/json.hpp>
#include "client/admin/calls.h"
#include "client/cli/mount_path.h"
#include "client/host/programs.h"

namespace skua::cli {

namespace {

std::string groupHelp(const std::string& name) {
    if (name == "cluster") return "Manages a cluster on this machine";
    if (name == "policy") return "Shows and changes how files are stored";
    if (name == "volume") return "Manages volumes, to which keys can be confined";
    if (name == "snapshot") return "Manages snapshots, which show a volume as it was at one moment";
    if (name == "admin key") return "Manages the named keys of clients";
    if (name == "admin cluster-key") return "Rotates the cluster's key";
    if (name == "bench") return "Measures speed";
    if (name == "xattr") return "Shows and changes extended attributes";
    if (name == "internal") return "Commands for building packages";
    return "Commands for administrators";
}

// One line a message, whatever names are in it: control characters as \ooo.
std::string oneLine(const std::string& message) {
    std::string out;
    for (const char c : message) {
        const auto byte = static_cast<unsigned char>(c);
        out += byte >= 0x20 && byte != 0x7f ? std::string(1, c) : fmt::format("\\{:03o}", byte);
    }
    return out;
}

Task<int> workOnEach(Client& client, const std::vector<std::string>& texts, const PathWork& work) {
    FileSystem fs(client);
    int code = kFine;
    for (const std::string& text : texts) {
        const auto done = co_await work(fs, *remotePath(text));
        if (!done) code = fail(done.error());
    }
    co_return code;
}

} // namespace

Flags& Commands::add(const std::string& name, const std::string& help, const std::string& example, Run run) {
    Flags* parent = &root_;
    std::size_t word = 0; // where the next word of the name begins
    for (std::size_t space; (space = name.find(' ', word)) != name.npos; word = space + 1) {
        Flags*& group = groups_[name.substr(0, space)];
        if (!group) group = &parent->command(name.substr(word, space - word), groupHelp(name.substr(0, space)));
        group->requireCommand();
        parent = group;
    }
    Flags& flags = parent->command(name.substr(word), help);
    if (!example.empty()) flags.example(example);
    if (!name.starts_with("cluster ") && !name.starts_with("internal "))
        flags.option("--config", settings.config, "Configuration file of the cluster");
    all_.push_back({name, help, example, &flags, std::move(run)});
    return flags;
}

const Commands::Command& Commands::chosen() const {
    const auto command = std::ranges::find_if(all_, [](const Command& c) { return c.flags->chosen(); });
    CHECK(command != all_.end());
    return *command;
}

int Commands::run() const {
    const Result<int> code = chosen().run();
    return code ? *code : usage(code.error().detail);
}

int fail(const std::string& message) {
    std::fprintf(stderr, "skua: %s\n", oneLine(message).c_str());
    return kFailed;
}

int fail(const Error& error) { return fail(told(error) + (error.code == Code::NotFound ? mountPointAdvice(error.detail) : "")); }
int usage(const std::string& message) {
    fail(message);
    return kUsage;
}
void printWarning(const std::string& message) { fail(message); }
void printProgress(const std::string& line) { std::fprintf(stderr, "%s\n", line.c_str()); }
void flushOutput(bool fine) {
    if (std::fflush(stdout) == 0 && fine) return;
    if (errno != EPIPE) std::fprintf(stderr, "skua: standard output: %s\n", std::strerror(errno));
    std::_Exit(kFailed);
}
void pipeClosed() { std::_Exit(kFailed); }
void print(const std::string& text) {
    if (std::fwrite(text.data(), 1, text.size(), stdout) != text.size()) flushOutput(false);
}
void print(const char* text) { print(std::string(text)); }
void print(const nlohmann::json& value) { print(value.dump(1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n"); }

void JsonList::add(const nlohmann::json& value) {
    std::string text = value.dump(1, ' ', false, nlohmann::json::error_handler_t::replace);
    for (std::size_t at = text.find('\n'); at != text.npos; at = text.find('\n', at + 1)) text.insert(at + 1, " ");
    print((any_ ? ",\n " : "[\n ") + text);
    any_ = true;
}
void JsonList::end() { print(any_ ? "\n]\n" : "[]\n"); }

int withProcess(const Settings& settings, const ProcessWork& work, net::CallerLimits limits, const std::string& administrator) {
    const auto process = admin::connect(settings.config, printWarning, limits, administrator);
    return process ? exitCode(work(**process)) : fail(process.error().detail);
}

int withClient(client::Process& process, const std::function<Task<Result<>>(Client&)>& work) {
    auto done = process.run(work(process.client()));
    flushOutput();
    return done ? kFine : fail(done.error());
}

int withClient(const Settings& settings, const std::function<Task<Result<>>(Client&)>& work) {
    return withProcess(settings, [&](client::Process& process) { return withClient(process, work); });
}

int withClientCode(const Settings& settings, const std::function<Task<int>(Client&)>& work) {
    return withProcess(settings, [&](client::Process& process) {
        const int code = process.run(work(process.client()));
        flushOutput();
        return code;
    });
}

int forPath(const Settings& settings, const std::string& text, const PathWork& work) {
    const auto path = remotePath(text);
    if (!path) return usage(path.error().detail);
    std::optional<FileSystem> fs;
    return withClient(settings, [&](Client& client) { return work(fs.emplace(client), *path); });
}

int forEachPath(const Settings& settings, const std::vector<std::string>& texts, const PathWork& work) {
    for (const std::string& text : texts)
        if (const auto path = remotePath(text); !path) return usage(path.error().detail);
    return withClientCode(settings, [&](Client& client) { return workOnEach(client, texts, work); });
}

int execProgram(const std::vector<std::string>& command) {
    const auto program = host::findProgram(command.front());
    if (!program) return fail(program.error());
    ::execv(program->c_str(), host::pointersTo(command).data());
    return fail(*program + " cannot be run");
}

client::Owner ourOwner() { return {getuid(), getgid()}; }

std::string shownName(const std::string& name) {
    static const bool terminal = isatty(1) != 0;
    return terminal ? shellQuoted(name) : name;
}

std::string modeText(u32 mode) {
    std::string s = "?rwxrwxrwx";
    s[0] = "-pc-d-b---l-s---"[IFTODT(mode)]; // by the DT_ number of the type
    for (int i = 0; i < 9; i++)
        if (!(mode >> (8 - i) & 1)) s[static_cast<std::size_t>(i + 1)] = '-';
    if (mode & S_ISUID) s[3] = mode & S_IXUSR ? 's' : 'S';
    if (mode & S_ISGID) s[6] = mode & S_IXGRP ? 's' : 'S';
    if (mode & S_ISVTX) s[9] = mode & S_IXOTH ? 't' : 'T';
    return s;
}

nlohmann::json toJson(Client& client, const Attributes& a) {
    return {{"inode", client.metadata.snapshots.shownNumber(a.inode.value)},
            {"mode", a.mode},
            {"uid", a.uid},
            {"gid", a.gid},
            {"nlink", a.nlink},
            {"size", a.size},
            {"stored", a.stored},
            {"atime_ns", a.atime.value},
            {"mtime_ns", a.mtime.value},
            {"ctime_ns", a.ctime.value},
            {"birth_ns", a.birth.value},
            {"content", a.content.value},
            {"generation", a.generation.value},
            {"entries", a.entries}};
}

} // namespace skua::cli
