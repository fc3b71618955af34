// Batch: the ranges of one skua_read_many(). Workers on the engine's thread read many of them at a time. The program's thread
// takes the bytes in portions and copies them meanwhile, so the engine never touches the program's memory.
//
//   workers ── put() ──► steps that wait, at most 16 MiB ── takePortion() ──► the program's thread
//
// The program's thread makes the object, and may read `ranges` again after the last portion. All else belongs to the engine's
// thread.
#pragma once

#include "client/api/session.h"

namespace skua::api {

// Some bytes of one range. The steps of a range come in order, and a range without bytes has one, too.
struct Step {
    std::size_t index = 0; // of the range
    u64 total = 0;         // the most bytes that all its steps have together
    u64 at = 0;            // in the range
    std::vector<Buffer> pieces;
};
struct Portion {
    std::vector<Step> steps;
    bool last = false;
};

class Batch final : public Request {
public:
    struct Range {
        skua_file file = 0;
        std::string path; // if `file` is 0
        i64 offset = 0;
        u64 size = 0;
        i64 result = 0; // as in skua_range
        bool unwanted = false;
    };
    Batch(vfs::Caller caller, std::vector<Range> wanted) : Request(caller), ranges(std::move(wanted)) {}

    // The first call starts the workers. They read no further steps of the `unwanted` ranges.
    static Task<Result<Portion>> takePortion(Request& request, std::shared_ptr<Batch> batch, std::vector<std::size_t> unwanted);
    // A program that does not take all portions must say so. The workers then end as soon as they can.
    static Task<Result<>> abandon(Request& request, std::shared_ptr<Batch> batch);

    std::vector<Range> ranges;
    std::string firstMessage; // of the first range that has failed

private:
    class Workers;
    Task<Result<>> work() override;
    bool gone() const override { return abandoned_; }
    static Task<> run(std::shared_ptr<Batch> batch);
    Task<> put(Step step, u64 bytes);

    Portion waiting_;
    u64 waitingBytes_ = 0;
    bool abandoned_ = false;
    Event filled_, emptied_;
};

} // namespace skua::api
