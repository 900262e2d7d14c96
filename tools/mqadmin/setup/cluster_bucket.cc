// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/setup/cluster_bucket.h"

#include <string_view>
#include <utility>

#include "common/base/limits.h"
#include "common/base/strings.h"
#include "remoting/s3/s3_address.h"
#include "remoting/s3/s3_credentials.h"

namespace orbitmq::tools::setup {
namespace {

Result<net::S3Address> ParseAsOnHosts(std::string_view text) {
  return net::ParseS3Address(text, [](const char*) { return std::string(); });
}

// `address` is the parsed form of `text`.
ClusterBucket BucketOf(std::string_view text, const net::S3Address& address) {
  ClusterBucket bucket{.location = address.name + address.prefix};
  bucket.location.pop_back();
  const size_t mark = text.find('?');
  for (const std::string_view parameter : Split(mark == text.npos ? "" : text.substr(mark + 1), '&')) {
    if (parameter.empty()) continue;
    const bool is_ca = parameter.starts_with("caFile=");
    StrAppend(bucket.query, bucket.query.empty() ? "?" : "&",
              is_ca ? StrCat("caFile=/etc/orbitmq/", kBucketCaFile) : std::string(parameter));
    if (is_ca) bucket.files.emplace_back(kBucketCaFile);
  }
  return bucket;
}

Result<ClusterBucket> LoadBucket(const SecurityDirectory& directory) {
  const auto text = directory.Read(kBucketFile);
  if (!text.ok()) return text.status();
  const auto address = ParseAsOnHosts(Trim(*text));
  if (!address.ok()) return address.status().Annotate(directory.PathOf(kBucketFile));
  return BucketOf(Trim(*text), *address);
}

Status SaveBucketCredentials(FileSystem& files, SecurityDirectory& directory) {
  const auto found = net::StaticS3Credentials(files, net::ProcessVariable);
  if (!found) return {};
  if (!found->ok()) return UsageError(found->status().text());
  const net::S3Credentials& credentials = **found;
  if (!credentials.token.empty()) {
    return UsageError(
        "the AWS credentials have a session token, and would expire on the hosts; provide a permanent access "
        "key, or none to use the hosts' roles");
  }
  return directory.Update(kBucketCredentialsFile,
                          StrCat("[default]\naws_access_key_id = ", credentials.key_id,
                                 "\naws_secret_access_key = ", credentials.secret, "\n"));
}

Status SaveBucket(FileSystem& files, SecurityDirectory& directory, const std::string& text) {
  const auto address = ParseAsOnHosts(text);
  if (!address.ok()) return address.status();
  const auto here = net::ParseS3Address(text, net::ProcessVariable);
  if (!here.ok()) return here.status();
  const auto inherited = [](std::string_view parameter, std::string_view variables) {
    return UsageError(StrCat(variables, " sets a value that the hosts would not know; add ", parameter,
                             " to the address, or unset the variable"));
  };
  if (here->region != address->region) return inherited("region", "AWS_REGION or AWS_DEFAULT_REGION");
  if (here->host != address->host) return inherited("endpoint", "AWS_ENDPOINT_URL or AWS_ENDPOINT_URL_S3");
  if (here->scheme == "https" && here->ca_file != address->ca_file)
    return inherited("caFile", "AWS_CA_BUNDLE");
  const ClusterBucket bucket = BucketOf(text, *address);
  if (const auto old = LoadBucket(directory); old.ok() && old->location != bucket.location) {
    return UsageError(StrCat("the cluster's archive and backups are in ", old->location,
                             "; to move them, pause the archive, copy the objects, and edit ",
                             directory.PathOf(kBucketFile)));
  }
  if (!address->ca_file.empty()) {
    auto ca = ReadWholeFile(files, address->ca_file, limits::kConfigFileBytesMax);
    if (!ca.ok() || ca->find("-----BEGIN CERTIFICATE-----") == std::string::npos)
      return UsageError("caFile must be a readable PEM file with certificates, on this machine");
    if (Status s = directory.Update(kBucketCaFile, std::move(ca)); !s.ok()) return s;
  }
  if (Status s = SaveBucketCredentials(files, directory); !s.ok()) return s;
  return directory.Update(kBucketFile, StrCat(bucket.location, bucket.query, "\n"));
}

}  // namespace

Result<std::optional<ClusterBucket>> ProvideBucket(Session& session, SecurityDirectory& directory) {
  if (session.args().Has("bucket")) {
    const Status saved = SaveBucket(session.env().files(), directory, session.args().Text("bucket"));
    if (!saved.ok()) return saved.Annotate("option --bucket");
  } else if (!directory.Exists(kBucketFile)) {
    return std::optional<ClusterBucket>();
  }
  auto bucket = LoadBucket(directory);
  if (!bucket.ok()) return bucket.status();
  // An unreadable file counts too, so that it causes an error when it is copied.
  bucket->has_credentials = directory.Has(kBucketCredentialsFile);
  if (bucket->has_credentials) bucket->files.emplace_back(kBucketCredentialsFile);
  return std::optional(*std::move(bucket));
}

}  // namespace orbitmq::tools::setup
