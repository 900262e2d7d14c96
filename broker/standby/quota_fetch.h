// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/metadata/quota_table.h"
#include "broker/standby/table_fetch.h"

namespace orbitmq::broker {

// The step of a TableFetch that copies another broker's quotas if they are newer. It does nothing if the
// other broker is Apache's. `quotas` must outlive the fetch.
TableFetch::Table FetchQuotas(QuotaTable& quotas);

}  // namespace orbitmq::broker
