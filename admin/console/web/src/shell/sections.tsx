import type { VNode } from 'preact'
import { canOnCluster, type Operation } from '../access'
import { t } from '../i18n'
import { ClientsPage } from '../pages/clients'
import { ClusterPage } from '../pages/cluster'
import { DeadLettersPage, DeadLetterGroupsPage } from '../pages/dead-letters'
import { DelayedPage } from '../pages/delayed'
import { GroupPage } from '../pages/groups/group'
import { GroupsPage } from '../pages/groups/list'
import { MirrorsPage } from '../pages/mirrors/list'
import { MirrorPage } from '../pages/mirrors/mirror'
import { MqttPage } from '../pages/mqtt'
import { OverviewPage } from '../pages/overview'
import { SchemasPage } from '../pages/schemas/list'
import { SubjectPage } from '../pages/schemas/subject'
import { SecurityPage } from '../pages/security/security'
import { SettingsPage } from '../pages/settings'
import { TopicsPage } from '../pages/topics/list'
import { TopicPage } from '../pages/topics/topic'
import { TracePage } from '../pages/trace'
import { TransactionsPage } from '../pages/transactions'
import type { IconName } from '../ui/icon'

interface Section {
  /** The first path segment, which is also the icon name. */
  name: IconName
  label: string
  /** The user needs one of these operations on the cluster. Other pages show the resources that the user may view. */
  needs?: Operation[]
  /** page receives the remaining path segments. */
  page: (path: string[]) => VNode
}

/** The table of pages. Routes, the sidebar and the palette are derived from it. */
export const allSections = (): Section[] => [
  { name: 'overview', label: t('Overview'), needs: ['describe'], page: () => <OverviewPage /> },
  {
    name: 'topics',
    label: t('Topics'),
    page: ([topic, ...path]) => (topic ? <TopicPage key={topic} topic={topic} path={path} /> : <TopicsPage />),
  },
  {
    name: 'groups',
    label: t('Groups'),
    page: ([group, tab]) => (group ? <GroupPage key={group} group={group} tab={tab} /> : <GroupsPage />),
  },
  {
    name: 'schemas',
    label: t('Schemas'),
    page: ([subject]) => (subject ? <SubjectPage key={subject} subject={subject} /> : <SchemasPage />),
  },
  { name: 'delayed', label: t('Delayed'), page: () => <DelayedPage /> },
  {
    name: 'dlq',
    label: t('Dead letters'),
    page: ([group]) => (group ? <DeadLettersPage key={group} group={group} /> : <DeadLetterGroupsPage />),
  },
  { name: 'transactions', label: t('Transactions'), page: () => <TransactionsPage /> },
  { name: 'trace', label: t('Trace'), page: () => <TracePage /> },
  { name: 'mqtt', label: 'MQTT', needs: ['describe'], page: ([tab]) => <MqttPage tab={tab} /> },
  { name: 'clients', label: t('Clients'), needs: ['describe'], page: () => <ClientsPage /> },
  { name: 'cluster', label: t('Cluster'), needs: ['describe'], page: () => <ClusterPage /> },
  {
    name: 'mirrors',
    label: t('Mirrors'),
    needs: ['alter'],
    page: ([mirror]) => (mirror ? <MirrorPage key={mirror} mirror={mirror} /> : <MirrorsPage />),
  },
  { name: 'security', label: t('Security'), needs: ['describe', 'describeConfigs'], page: ([tab]) => <SecurityPage tab={tab} /> },
  { name: 'settings', label: t('Settings'), needs: ['describeConfigs'], page: () => <SettingsPage /> },
]

export const isAllowed = ({ needs }: Section) => needs?.some(canOnCluster) ?? true

export const sections = () => allSections().filter(isAllowed)
