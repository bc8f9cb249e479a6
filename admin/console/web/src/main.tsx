import { render } from 'preact'
import { showControlsEverywhere } from './bidi'
import { App } from './shell/app'

showControlsEverywhere()
render(<App />, document.getElementById('app')!)
