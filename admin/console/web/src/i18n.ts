import { language } from './preferences'
import chinese from './zh-CN.json'

/** t translates an English text and fills in its {placeholders}. A text missing from zh-CN.json is a type error. */
export function t(english: keyof typeof chinese, values: Record<string, string | number> = {}): string {
  const text = language.value === 'zh-CN' ? chinese[english] : english
  return text.replace(/\{(\w+)\}/g, (_, name: string) => String(values[name]))
}
