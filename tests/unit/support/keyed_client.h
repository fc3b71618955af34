// KeyedClient: a further client of a World, whose key has limits.
#pragma once

#include "client/tree/volumes.h"
#include "tests/unit/support/client_world.h"

namespace skua::test {

class KeyedClient final : net::Transport {
public:
    KeyedClient(World& world, const net::Limits& key, ClientId id = ClientId{77})
        : world_(world), limits(std::make_shared<const net::Limits>(key)), client(world.clock, *this, optionsOf(world, id)) {
        EXPECT_TRUE(world.run(client.start(kSecond)));
        client.metadata.setLimits(limits);
    }
    ~KeyedClient() override {
        client.stop();
        (void)world_.run(client.stopped());
    }
    KeyedClient(const KeyedClient&) = delete;

    Result<Attributes> put(const std::string& path, const std::string& data) {
        client::MemorySource source(data);
        return world_.run(fs.putFile(path, {}, source));
    }
    Result<std::string> get(const std::string& path) { return world_.run(fs.readAll(path)); }
    // As a modified client would: past the library.
    template <class R>
    Result<typename R::Reply> send(GroupId group, const R& request) {
        return world_.cluster.ask(group, limits->idOf(client.options.client), request, limits);
    }

private:
    static client::ClientOptions optionsOf(const World& world, ClientId id) {
        client::ClientOptions options = world.client.options;
        options.client = id;
        return options;
    }
    Task<Result<net::Message>> call(net::Address to, net::Message request, u64 limit_ns) override {
        return world_.transport.callAs(limits, std::move(to), std::move(request), limit_ns);
    }

    World& world_;

public:
    const net::LimitsPtr limits;
    client::Client client;
    client::FileSystem fs{client};
};

inline InodeId newVolume(World& world, const std::string& path, shard::Amount quota = {}) {
    return world.run(client::makeVolume(world.client, path, {0755, {}, quota})).value().inode;
}

inline net::Limits keyOfVolume(InodeId volume, const std::string& name = "lab-1") {
    return {name, volume, static_cast<u8>(net::Right::kWrite), std::nullopt};
}

} // namespace skua::test
