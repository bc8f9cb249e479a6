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

export function SecurityPage({ tab = 'users' }: { tab?: string }) {
  const Content = tabs.get(tab) ?? NoSuchPage
  return (
    <Page title={t('Security')}>
      <Tabs base={['security']} current={tab} tabs={{ users: t('Users'), permissions: t('Permissions'), quotas: t('Quotas') }} />
      <Content />
    </Page>
  )
}
