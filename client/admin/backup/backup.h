// Backs up the metadata while clients work, and restores it into empty metadata servers. core/data/backup.h says why a backup is
// consistent. Clients and pools must show the cluster's key. The backup file is read and written with blocking calls.
#pragma once

#include "client/admin/backup/backup_file.h"
#include "client/admin/calls.h"

namespace skua::admin {

struct TakenBackup {
    BackupHead head;
    BackupEnd end;
    u64 held_ns = 0; // how long the changes of clients had to wait
};
// Writes the rows of every group, all as they were at one moment, and finishes the file. It tries again if a leader changes.
Task<Result<TakenBackup>> backUp(Client& client, BackupWriter& file);
// Tells the registry the time of the last backup, for `skua status`.
Task<Result<>> noteBackup(Client& client, Wall taken);

// The first step of a restore: empty registry servers become a registry with the settings of the backup. So a restore does not
// depend on the options with which the lost cluster was made. Does nothing if most of `addresses` belong to a registry already,
// or if none of them answers. Otherwise all of them must answer. The detail of an error is a whole message.
Task<Result<>> makeRegistryIfMissing(Clock& clock, net::Pool& pool, std::vector<std::string> addresses, std::string path,
                                     ClusterId cluster);
// `backup` is what checkBackup() has returned for `path`. Called again after an error, it continues.
Task<Result<>> restore(Client& client, std::string path, Backup backup);
// Lets the cluster erase blocks that no restored file refers to. Without `force`, it refuses if a file cannot be read.
Task<Result<>> confirmRestore(Client& client, bool force);

} // namespace skua::admin
