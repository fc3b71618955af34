#include "client/tree/replace_content.h"

namespace skua::client {

Task<Result<Attributes>> replaceContent(Client& client, FileWriter& writer, Source& source, shard::SetContent set, InodeId dir) {
    CO_TRY_OK(co_await appendAll(writer, source));
    for (;;) {
        CO_TRY(set.content, co_await writer.finish());
        set.reservation = writer.reservation();
        const auto done = co_await client.metadata.contents.setContent(set, dir);
        if (done) client.committed(writer.id());
        if (done.code() != Code::Expired) co_return done;
        CO_TRY(const bool again, co_await writer.renew());
        if (!again) co_return done;
    }
}

} // namespace skua::client
