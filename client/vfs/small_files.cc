#include "client/vfs/small_files.h"

namespace skua::vfs {

std::shared_ptr<const SmallFiles::Kept> SmallFiles::find(InodeId inode) {
    const auto place = places_.find(inode);
    if (place == places_.end()) return nullptr;
    order_.splice(order_.end(), order_, place->second);
    return order_.back();
}

void SmallFiles::opened(const shard::Open::Reply& reply) {
    const Attributes& file = reply.attributes;
    drop(file.inode);
    if (!reply.inline_bytes || reply.inline_bytes->value.size() < kLeastFile) return;
    order_.push_back(std::make_shared<const Kept>(Kept{file.inode, {file.content, file.generation}, *reply.inline_bytes}));
    places_[file.inode] = std::prev(order_.end());
    bytes_ += reply.inline_bytes->value.size();
    while (bytes_ > kMostBytes) drop(order_.front()->inode);
}

void SmallFiles::drop(InodeId inode) {
    const auto place = places_.extract(inode);
    if (!place) return;
    bytes_ -= (*place.mapped())->bytes.value.size();
    order_.erase(place.mapped());
}

} // namespace skua::vfs
