// The rules for the web UI in internal/webui, and the report in cmd/admitctl/internal/simulate/htmlreport.
import js from '@eslint/js';
import globals from 'globals';

export default [
  { ignores: ['internal/webui/assets/uplot'] },
  js.configs.recommended,
  { languageOptions: { globals: { ...globals.browser, uPlot: 'readonly' } } },
];
