import js from '@eslint/js'
import { defineConfig } from 'eslint/config'
import ts from 'typescript-eslint'

const translate = 'User-visible text must use t().'

export default defineConfig({ ignores: ['src/api/schema.d.ts'] }, js.configs.recommended, {
  files: ['**/*.ts', '**/*.tsx'],
  extends: [ts.configs.recommendedTypeChecked],
  languageOptions: { parserOptions: { projectService: true } },
  rules: {
    eqeqeq: ['error', 'smart'],
    'no-restricted-syntax': [
      'error',
      { selector: 'JSXAttribute[name.name="dangerouslySetInnerHTML"]', message: 'Render stored data as text, never as HTML.' },
      { selector: 'JSXText[value=/[A-Za-z]{2}/]', message: translate },
      { selector: 'JSXAttribute[name.name=/^(title|label|hint|aria-label)$/] > Literal', message: translate },
      {
        selector: 'CallExpression[callee.name="t"]:not([arguments.0.raw=/^\'/])',
        message: 'The translation test finds only single-quoted literals.',
      },
    ],
  },
})
