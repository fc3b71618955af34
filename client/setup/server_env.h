// The options of one machine's servers, as /etc/skua/server.env keeps them for the systemd units.
//
//   REGISTRY_OPTIONS=--name registry-node1 --dir /var/lib/skua/registry --listen 10.0.0.1:4711
//   BLOCKS_OPTIONS=--name blocks-node1 --domain node1 --dir /data/disk0,/data/disk1 --listen 10.0.0.1:4714
//
// The file is read as systemd reads it (env_file.h). A change replaces single words, so all that an administrator wrote stays.
// Pure.
#pragma once

#include <array>
#include <string>
#include <string_view>
#include <vector>
#include "client/setup/env_file.h"

namespace skua::setup {

enum class Service { kRegistry, kCdc, kShard, kBlocks, kS3 };
inline constexpr std::array kServices = {Service::kRegistry, Service::kCdc, Service::kShard, Service::kBlocks, Service::kS3};
std::string serviceName(Service service); // "registry": also the beginning of the server's name
std::string programOf(Service service);   // "skua-registry": also the name of its unit

class ServerEnv {
public:
    ServerEnv(); // of a machine without servers
    static ServerEnv parse(std::string_view text);
    const std::string& text() const { return text_; }
    // "line 3: ...": systemd ignores that line, or makes something of it that cannot be meant. Empty: the file is fine.
    std::string objection() const;

    bool has(Service service) const { return !options(service).empty(); }
    const std::vector<std::string>& options(Service service) const { return options_[static_cast<std::size_t>(service)]; }
    // The value of "--listen"; empty: it is not there, or takes none.
    std::string get(Service service, const std::string& flag) const;
    // All that a flag names, with commas or by repeating it.
    std::vector<std::string> list(Service service, const std::string& flag) const;
    bool given(Service service, const std::string& flag) const;
    // In the place where it was, or at the end. An empty value: a flag that takes none. Only without an objection().
    void set(Service service, const std::string& flag, const std::string& value = {});
    void clear(Service service, const std::string& flag); // of a flag that takes no value

private:
    explicit ServerEnv(std::string text);
    std::vector<std::string> values(Service service, const std::string& flag) const;
    void splice(Service service, std::size_t at, std::size_t removed, const std::vector<std::string>& added);

    std::string text_;
    std::vector<EnvEntry> entries_;
    std::array<std::vector<std::string>, kServices.size()> options_;
};

} // namespace skua::setup
