import { canOnCluster } from '../access'
import { api, call, type Schema } from '../api/client'
import { cli } from '../command'
import { dateTime, none } from '../format'
import { t } from '../i18n'
import { ActionButton } from '../ui/action'
import { Card } from '../ui/layout'
import { Notice } from '../ui/status'
import { Table } from '../ui/table'

/** Upgrade shows an upgrade that is not finalized. */
export function Upgrade({ state, featureLevel, targetLevel, reason = '', finalizeAt, nodes }: Schema['Upgrade']) {
  if (state === 'finalized') return null
  const finalize = state === 'ready' && canOnCluster('alter') && (
    <ActionButton
      label={t('Finalize upgrade')}
      title={t('Feature level {level}', { level: targetLevel })}
      hint={t('The new features will be enabled. Afterwards, the previous release cannot open the data.')}
      danger
      command={cli('upgrade finalize', [])}
      run={() => call(api.POST('/upgrade/finalize'))}
    />
  )
  return (
    <Card title={t('Upgrade')} actions={finalize}>
      <Notice tone="warn">
        {t('The upgrade from feature level {from} to {to} is not finalized and can be rolled back.', {
          from: featureLevel,
          to: targetLevel,
        })}{' '}
        {state === 'blocked'
          ? t('It cannot be finalized yet: {reason}.', { reason })
          : finalizeAt
            ? t('It will be finalized automatically at {time}.', { time: dateTime(finalizeAt) })
            : t('Automatic finalization is off.')}
      </Notice>
      <Table
        rows={nodes}
        rowKey={(node) => node.id}
        columns={[
          { label: t('Node'), cell: (node) => node.id },
          { label: t('Supported level'), kind: 'number', cell: (node) => node.supportedLevel ?? none },
          { label: t('Upgraded'), cell: (node) => (node.upgradedAt ? dateTime(node.upgradedAt) : none) },
        ]}
      />
    </Card>
  )
}
