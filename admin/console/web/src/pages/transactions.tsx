import { can } from '../access'
import { api, call, type Schema } from '../api/client'
import { useQuery } from '../api/hooks'
import { cli } from '../command'
import { age, duration, number } from '../format'
import { t } from '../i18n'
import { ActionButton } from '../ui/action'
import { Card, Page } from '../ui/layout'
import { Loaded, NoneVisible, Notice } from '../ui/status'
import { Table } from '../ui/table'
import { Badge, Protocol, TopicLink, TraceLink } from '../ui/values'

const limit = 500

export function TransactionsPage() {
  const query = useQuery((signal) => call(api.GET('/transactions', { params: { query: { limit } }, signal })))
  return (
    <Page title={t('Transactions')}>
      <Loaded query={query}>
        {({ kafka, halfMessages }) => (
          <>
            {Math.max(kafka.length, halfMessages.length) >= limit && (
              <Notice tone="warn">{t('Only the first {limit} of each type are listed.', { limit })}</Notice>
            )}
            <KafkaTransactions rows={kafka} />
            <HalfMessages rows={halfMessages} />
          </>
        )}
      </Loaded>
    </Page>
  )
}

function stateName(state: string) {
  const names: Record<string, string> = { Ongoing: t('Ongoing'), PrepareCommit: t('Committing'), PrepareAbort: t('Aborting') }
  return names[state] ?? state
}

function KafkaTransactions({ rows }: { rows: Schema['Transaction'][] }) {
  return (
    <Card title={t('Open transactions')} actions={<Protocol name="kafka" />}>
      <Table
        rows={rows}
        size={20}
        rowKey={(row) => row.transactionalId}
        empty={
          <NoneVisible
            title={t('No open transactions')}
            hint={t('A transaction is listed until its producer commits or aborts it.')}
            command={cli('bench transactions', [], { time: '30s' })}
          />
        }
        columns={[
          { label: t('Transactional ID'), kind: 'name', cell: (row) => row.transactionalId },
          { label: t('State'), cell: (row) => <Badge tone="accent">{stateName(row.state)}</Badge> },
          {
            label: t('Topics'),
            cell: (row) => (
              <div class="row">
                {[...new Set(row.partitions.map((p) => p.topic))].map((topic) => (
                  <TopicLink key={topic} topic={topic} />
                ))}
              </div>
            ),
          },
          { label: t('Producer ID / epoch'), kind: 'number', cell: (row) => `${row.producerId} / ${row.producerEpoch}` },
          { label: t('Age'), kind: 'number', cell: (row) => row.started && age(row.started) },
          { label: t('Timeout'), kind: 'number', cell: (row) => duration(row.timeoutMs) },
        ]}
        actions={({ transactionalId, ...row }) =>
          can('write', row) && (
            <ActionButton
              label={t('Abort')}
              title={t('Abort {name}', { name: transactionalId })}
              hint={t('The transaction will be aborted and its producer fenced.')}
              danger
              command={cli('txn abort', [transactionalId])}
              run={() => call(api.POST('/transactions/abort', { body: { transactionalId } }))}
            />
          )
        }
      />
    </Card>
  )
}

function resolve(position: string, decision: 'commit' | 'rollback') {
  return {
    command: cli('txn resolve', [position], { [decision]: true }),
    run: () => call(api.POST('/transactions/resolve', { body: { position, decision } })),
  }
}

function HalfMessages({ rows }: { rows: Schema['HalfMessage'][] }) {
  return (
    <Card title={t('Half messages')} actions={<Protocol name="rocketmq" />}>
      <Table
        rows={rows}
        size={20}
        rowKey={(row) => row.position}
        empty={
          <NoneVisible
            title={t('No half messages')}
            hint={t('A transactional message is listed until its producer commits it or rolls it back.')}
            command={cli('txn list')}
          />
        }
        columns={[
          { label: t('Key'), kind: 'name', cell: (row) => <TraceLink {...row} /> },
          { label: t('Topic'), cell: (row) => <TopicLink topic={row.topic} /> },
          { label: t('Producer group'), cell: (row) => row.group },
          { label: t('Age'), kind: 'number', cell: (row) => age(row.prepared) },
          { label: t('Checks'), kind: 'number', cell: (row) => number(row.checks) },
        ]}
        actions={({ position, ...row }) =>
          can('write', row) && (
            <>
              <ActionButton
                label={t('Commit')}
                title={t('Commit')}
                hint={t('The message will be delivered, even if its producer later rolls it back.')}
                {...resolve(position, 'commit')}
              />
              <ActionButton
                label={t('Roll back')}
                title={t('Roll back')}
                hint={t('The message will never be delivered.')}
                danger
                {...resolve(position, 'rollback')}
              />
            </>
          )
        }
      />
    </Card>
  )
}
