// Responses name a topic as the protocol that reported it does. The console always shows the name from the topic list.
const names = new Map<string, string>()

/** rememberNames records the field topicNames of a response or of its elements. */
export function rememberNames(data: unknown) {
  for (const item of [data].flat() as ({ topicNames?: Record<string, string> } | undefined)[]) {
    for (const [name, listed] of Object.entries(item?.topicNames ?? {})) names.set(name, listed).set(listed, listed)
  }
}

export const topicName = (name: string) => names.get(name) ?? name
