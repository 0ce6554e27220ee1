// What an empty store shows.
import { $, answer, set } from './dom.js'

// The trade is the one that up prints, so whoever runs both commands stores it once.
const commandFor = engine => `curl '${new URL('v1/publish', location.origin + location.pathname).href.replaceAll("'", '%27')}' -H 'Content-Type: application/json' -d '{
  "engine": "${engine}", "durable": true, "transactions": [{"sequence": 1, "events": [{"instrument": "DEMO",
  "trade": {"tradeText": "7c9e6679-7425-40de-944b-e07fc1f90ae7", "price": "100.25", "quantity": "1.5", "takerSide": "buy",
  "takerAccountText": "desk-1", "takerFee": "0.0015", "takerFeeAsset": "SOL"}, "fields": {"tier": "vip"}}]}]}'`

// showFirstStep takes the cluster to publish to, or nothing if the store is in use.
export function showFirstStep(cluster) {
  $('#first').hidden = !cluster
  if (!cluster) return
  const needsKey = location.protocol === 'https:' // a page knows neither the engine's key nor the server's certificate
  const engine = cluster.status.engine
  $('#first .command').hidden = needsKey
  set($('#how'), needsKey
    ? "Nothing is stored yet. In a terminal, run the command that countinghouse up has printed under “Publish a trade”. It needs the engine's key. The trade will appear here."
    : 'Nothing is stored yet. Run this in a terminal, and the trade will appear here.')
  set($('#first pre'), needsKey ? '' : commandFor(engine || 'example'))
  answer('#first', engine
    ? `It becomes transaction 1 of the engine “${engine}”, and stays stored.`
    : 'The directory then belongs to the engine “example”. For your own engine, start countinghouse up with another --dir.')
}

$('#first button').addEventListener('click', async ({ target }) => {
  getSelection().selectAllChildren($('#first pre'))
  try {
    await navigator.clipboard.writeText($('#first pre').textContent)
    set(target, 'Copied')
  } catch { // browsers have no clipboard for plain HTTP beyond loopback
    set(target, 'Selected')
  }
})
