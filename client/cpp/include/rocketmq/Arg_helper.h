// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>

#include "RocketMQClient.h"

namespace rocketmq {

// Looks up the words of a command line.
class ROCKETMQ_CLASS Arg_helper {
 public:
  ROCKETMQ_ABI Arg_helper(int argc, char* argv[]) : words_(argv, argv + argc) {}

  // Splits `line` at whitespace.
  ROCKETMQ_ABI Arg_helper(const std::string& line) {
    std::istringstream stream(line);
    for (std::string word; stream >> word;) words_.push_back(word);
  }

  // Returns the word at `index`, or an empty string.
  ROCKETMQ_ABI std::string get_option(int index) const {
    return static_cast<size_t>(index) < words_.size() ? words_[static_cast<size_t>(index)] : "";
  }

  // Whether `option` is one of the words.
  ROCKETMQ_ABI bool is_enable_option(const std::string& option) const {
    return std::count(words_.begin(), words_.end(), option) > 0;
  }

  // Returns the word after `option`, or an empty string.
  ROCKETMQ_ABI std::string get_option_value(const std::string& option) const {
    return get_option(static_cast<int>(std::find(words_.begin(), words_.end(), option) - words_.begin()) + 1);
  }

 private:
  std::vector<std::string> words_;
};

}  // namespace rocketmq
