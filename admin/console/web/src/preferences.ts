import { Store } from './store'

/** A preference persists across reloads. If the browser blocks storage, it is kept in memory only. */
function preference<T extends string>(key: string, choices: T[], fallback: T) {
  try {
    const saved = localStorage.getItem(key)
    const store = new Store(choices.find((choice) => choice === saved) ?? fallback)
    store.subscribe((value) => (value === fallback ? localStorage.removeItem(key) : localStorage.setItem(key, value)))
    return store
  } catch {
    return new Store(fallback)
  }
}

export const language = preference('duolog.language', ['en', 'zh-CN'], navigator.language.startsWith('zh') ? 'zh-CN' : 'en')
export const theme = preference('duolog.theme', ['system', 'light', 'dark'], 'system')

language.subscribe((value) => (document.documentElement.lang = value))
theme.subscribe((value) => (document.documentElement.dataset.theme = value))
