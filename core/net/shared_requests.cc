#include "core/net/shared_requests.h"

namespace skua::net {

bool SharedRequests::addBuffer() {
    if (state_ == State::kNew) state_ = memory_.make() ? State::kMade : State::kRefused;
    if (state_ == State::kRefused || taken_.size() == kBuffers) return false;
    for (std::size_t at = 0; at < kBufferBytes; at += SharedMemory::kHugePage)
        if (!memory_.allocate(taken_.size() * kBufferBytes + at)) return false;
    taken_.emplace_back();
    return true;
}

Buffer SharedRequests::take(std::size_t size) {
    if (size > kBufferBytes) return {};
    std::size_t index = 0;
    while (index < taken_.size() && !taken_[index].expired()) index++;
    if (index == taken_.size() && !addBuffer()) return {};
    const auto owner = std::make_shared<std::shared_ptr<SharedRequests>>(shared_from_this());
    taken_[index] = owner;
    return {owner, memory_.data() + index * kBufferBytes, size};
}

SharedPayload SharedRequests::find(const Buffer& payload) const {
    const std::uintptr_t at = reinterpret_cast<std::uintptr_t>(payload.data()) - reinterpret_cast<std::uintptr_t>(memory_.data());
    if (at >= taken_.size() * kBufferBytes || at % kUnit != 0) return {};
    return {static_cast<u32>(at / kUnit), static_cast<u32>(payload.size())};
}

std::shared_ptr<SharedRequests> SharedRequests::attach(const MemoryOffer& offer) {
    auto found = std::make_shared<SharedRequests>();
    return found->memory_.attach(offer, SharedMemory::Access::kReadOwnUser) ? found : nullptr;
}

Result<Buffer> SharedRequests::receive(SharedPayload payload) {
    const u64 at = u64{payload.slot} * kUnit;
    if (payload.length > kMaxPayload || at + payload.length > kBytes)
        return Error(Code::Corrupt, "a request refers to bytes outside of the shared memory");
    return Buffer(shared_from_this(), memory_.data() + at, payload.length);
}

} // namespace skua::net
