// The rules for the web UI in internal/node/page, and the report in internal/simulate/htmlreport.
import js from '@eslint/js';
import globals from 'globals';

export default [
  { ignores: ['node/page/assets/uplot'] },
  js.configs.recommended,
  { languageOptions: { globals: { ...globals.browser, uPlot: 'readonly' } } },
];
