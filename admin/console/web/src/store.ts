import { useLayoutEffect, useState } from 'preact/hooks'

/** A Store holds a value shared between components. */
export class Store<T> {
  private listeners = new Set<(value: T) => void>()

  constructor(private current: T) {}

  get value() {
    return this.current
  }

  set(value: T) {
    this.current = value
    for (const listener of this.listeners) listener(value)
  }

  subscribe(listener: (value: T) => void) {
    this.listeners.add(listener)
    listener(this.current)
    return () => void this.listeners.delete(listener)
  }
}

/** useStore re-renders the component whenever the store changes. */
export function useStore<T>(store: Store<T>): T {
  const [, setValue] = useState(store.value)
  useLayoutEffect(() => store.subscribe(setValue), [store])
  return store.value
}
