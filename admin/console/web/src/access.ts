// Pages offer only the content and actions for which the user is authorized. The node still authorizes every request.
import { session, type Schema } from './api/client'

export type Operation = Schema['Operations'][number]

export const can = (operation: Operation, resource?: { operations: Operation[] }) => resource?.operations.includes(operation) ?? false

/** A read-only topic rejects writes, whatever the ACLs allow. */
export const canProduce = (topic: Schema['TopicDetails']) => can('write', topic) && !topic.readOnly

export const canOnCluster = (operation: Operation) => can(operation, session.value)

/** If the user is restricted, an empty list or a zero may be the result of ACLs. */
export const isRestricted = () => session.value?.restricted ?? false
