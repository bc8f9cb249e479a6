import js from '@eslint/js'
import { defineConfig } from 'eslint/config'
import ts from 'typescript-eslint'

const translate = 'Text for people goes through t().'

export default defineConfig({ ignores: ['src/api/schema.d.ts'] }, js.configs.recommended, {
  files: ['**/*.ts', '**/*.tsx'],
  extends: [ts.configs.recommendedTypeChecked],
  languageOptions: { parserOptions: { projectService: true } },
  rules: {
    eqeqeq: ['error', 'smart'],
    'no-restricted-syntax': [
      'error',
      { selector: 'JSXAttribute[name.name="dangerouslySetInnerHTML"]', message: 'Stored data stays text.' },
      { selector: 'JSXText[value=/[A-Za-z]{2}/]', message: translate },
      { selector: 'JSXAttribute[name.name=/^(title|label|hint|aria-label)$/] > Literal', message: translate },
      {
        selector: 'CallExpression[callee.name="t"]:not([arguments.0.raw=/^\'/])',
        message: 'The test of translations finds only literals in single quotes.',
      },
    ],
  },
})
