import { canOnCluster } from '../../access'
import { t } from '../../i18n'
import { Page, Tabs } from '../../ui/layout'
import { NoSuchPage } from '../../ui/status'
import { Permissions } from './permissions'
import { Quotas } from './quotas'
import { Users } from './users'

const tabs = new Map([
  ['users', Users],
  ['permissions', Permissions],
  ['quotas', Quotas],
])

export function SecurityPage({ tab = canOnCluster('describe') ? 'users' : 'quotas' }: { tab?: string }) {
  const labels = {
    ...(canOnCluster('describe') && { users: t('Users'), permissions: t('Permissions') }),
    ...(canOnCluster('describeConfigs') && { quotas: t('Quotas') }),
  }
  const Content = tabs.get(tab) ?? NoSuchPage
  return (
    <Page title={t('Security')}>
      <Tabs base={['security']} current={tab} tabs={labels} />
      <Content />
    </Page>
  )
}
