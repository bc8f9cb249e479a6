import { render } from 'preact'
import { t } from './i18n'

render(
  <main>
    <h1>{t('Overview')}</h1>
    <a href="metrics">{t('Metrics')}</a>
  </main>,
  document.getElementById('app')!,
)
