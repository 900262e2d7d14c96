// SPDX-License-Identifier: Apache-2.0
const {configs} = require('@eslint/js');
const globals = require('globals');

const browserFiles = ['tools/console/web/**/*.js'];

module.exports = [
  configs.recommended,
  {files: browserFiles, languageOptions: {globals: globals.browser}},
  {ignores: browserFiles, languageOptions: {globals: globals.node}},
];
