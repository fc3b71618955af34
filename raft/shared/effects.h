// Effects: what a turn of a host's groups wants done: the log written, requests answered, other processes told. The shell
// (shell.h) or the simulator carries it out.
#pragma once

#include <functional>
#include <string>
#include <vector>
#include "core/base/result.h"
#include "core/net/group.h"
#include "core/store/kv.h"
#include "raft/log/segment_format.h"

namespace skua::raft {

struct Effects {
    struct Reply {
        u64 token = 0; // of Server::request()
        net::GroupReply reply;
    };
    struct HostReply {
        u64 token = 0;
        Result<std::string> reply;
    };
    struct Call { // to be repeated until it is answered, then Server::heard(group, token, ...)
        GroupId group, to;
        std::string body;
        u64 token = 0;
    };
    struct Tell { // a HostRequest to a process, then Server::heard()
        GroupId group;
        std::string address, body;
        u64 token = 0;
    };
    struct Frame { // an encoded PeerFrame to another host; it is not answered, and may be lost
        ServerId to;
        std::string body;
    };
    struct Fetch { // to be run on another thread with the rows of all groups, then Server::fetched(group, number)
        GroupId group;
        u64 number = 0;
        bool recent = false; // it needs the rows that were written last, too
        std::function<void(const store::Reader&)> job;
    };
    std::vector<RecordToWrite> log; // to append, in order, as write number `write`
    u64 write = 0;                  // 0: nothing to append
    std::vector<Frame> frames;
    u64 flush_rows = 0;    // not 0: flush the Kv, then call Server::rowsFlushed() with this
    std::vector<u64> lost; // tokens of requests whose outcome another host decides: close their connections
    std::vector<Reply> replies;
    std::vector<HostReply> host_replies;
    std::vector<Call> calls;
    std::vector<Tell> tells;
    std::vector<Fetch> fetches;
    std::vector<GroupId> freed;    // their rows are gone, and the disk can have the space back
    std::vector<std::string> said; // lines for the process's log
    bool rows_refused =
        false; // the disk refused a write, and not for lack of room: the process has to end; its next start replays the log
    bool mend_log = false; // the process has to start again with what is left of its log

    // Answers a request to the host whose reply has no content.
    void answerHost(u64 token, const Error& error) {
        host_replies.push_back({token, error.code == Code::Ok ? Result<std::string>(std::string()) : error});
    }
};

} // namespace skua::raft
