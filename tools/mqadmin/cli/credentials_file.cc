// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/cli/credentials_file.h"

#include <string_view>

#include "common/base/limits.h"
#include "common/base/strings.h"
#include "common/config/config.h"
#include "common/config/text_file.h"

namespace orbitmq::tools {

Result<ClientCredentials> ReadCredentialsFile(FileSystem& files, const std::string& path) {
  // Not a usage error: the command line can be valid even though the file is not.
  const auto unusable = [](std::string_view text) {
    return Status(StatusCode::kFailedPrecondition, StrCat("credentials file: ", text));
  };
  const auto text = ReadWholeFile(files, path, limits::kConfigFileBytesMax);
  if (!text.ok()) return unusable(text.status().text());
  const auto entries = orbitmq::ParseProperties(*text, path);
  if (!entries.ok()) return unusable(entries.status().text());
  ClientCredentials credentials;
  for (const ConfigEntry& entry : *entries) {
    std::string_view key = entry.key;
    if (constexpr std::string_view kPrefix = "credentials."; key.starts_with(kPrefix))
      key.remove_prefix(kPrefix.size());
    std::string* field = key == "access_key"       ? &credentials.access_key
                         : key == "secret_key"     ? &credentials.secret_key
                         : key == "security_token" ? &credentials.security_token
                                                   : nullptr;
    if (field == nullptr)
      return unusable(StrCat(entry.origin, ": expected access_key=, secret_key= or security_token="));
    if (!field->empty()) return unusable(StrCat(entry.origin, ": ", key, " is set twice"));
    if (const Status literal = CheckLiteralValue(entry.value); !literal.ok() && key == "access_key")
      return unusable(StrCat(entry.origin, ": access_key: ", literal.text()));
    *field = entry.value;
  }
  if (credentials.access_key.empty() || credentials.secret_key.empty())
    return unusable(StrCat(path, " must set both access_key and secret_key"));
  return credentials;
}

}  // namespace orbitmq::tools
