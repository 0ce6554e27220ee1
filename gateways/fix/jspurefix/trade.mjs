// A FIX client made with jspurefix. It reads its settings and then commands from standard input and prints the messages that it receives.
// ../clients.test.mjs drives it.
import 'reflect-metadata'
import { once } from 'node:events'
import { existsSync, readFileSync, renameSync, writeFileSync, writeSync } from 'node:fs'
import { createInterface } from 'node:readline'
import fix from 'jspurefix'

const lines = createInterface(process.stdin).on('close', () => process.exit())
const [settings] = await once(lines, 'line')
const { FIX_HOST, FIX_PORT, FIX_SENDER, FIX_KEY, FIX_SECRET, FIX_STORE, FIX_REWIND } = JSON.parse(settings)
const print = line => writeSync(1, line + '\n')

// The library's file store writes in the background and counts a message before delivering it, so it is not safe against SIGKILL.
const file = `${FIX_STORE}/${FIX_SENDER}.json`
const next = existsSync(file) ? JSON.parse(readFileSync(file)) : { in: 1, out: 1 }
function count (direction, text) {
  next[direction] = Math.max(next[direction], Number(text.match(/\|34=(\d+)/)[1]) + 1)
  writeFileSync(file + '.new', JSON.stringify(next))
  renameSync(file + '.new', file)
}

class Client extends fix.AsciiSession {
  constructor (config) {
    super(config)
    this.sessionStore.senderSeqNum = next.out
    this.sessionStore.targetSeqNum = FIX_REWIND ? 1 : next.in
  }

  // The library disconnects if a report arrives while it answers a ResendRequest, and counts that report as received.
  validStateApplicationMsg () { return this.getState() === fix.SessionState.HandleResendRequest || super.validStateApplicationMsg() }

  onLogon () { return true }
  onReady () { print(this.decoded) }
  onStopped () {}
  onDecoded (type, text) { this.decoded = text }
  onEncoded (type, text) {
    count('out', text)
    if (type === '3') print(text)
  }

  onApplicationMsg () {
    print(this.decoded)
    count('in', this.decoded)
  }
}

let client
class Launcher extends fix.SessionLauncher {
  makeFactory () { return { makeSession: config => (client ??= new Client(config)) } }
}

const logs = new fix.JsFixWinstonLogFactory({ ...fix.WinstonLogger.consoleOptions('error'), silent: true }) // it logs each lost connection
new Launcher({
  application: {
    type: 'initiator', name: 'bot', protocol: 'ascii', dictionary: 'qf44', tcp: { host: FIX_HOST, port: Number(FIX_PORT) },
    resilient: true, reconnectSeconds: 1, recoveryAttemptSeconds: 1, backoffFailConnectSeconds: 1
  },
  BeginString: 'FIX.4.4', SenderCompId: FIX_SENDER, TargetCompID: 'COUNTINGHOUSE', HeartBtInt: 120, EncryptMethod: 0, ResetSeqNumFlag: false,
  Username: FIX_KEY, Password: FIX_SECRET
}, null, logs).run()

for await (const line of lines) { // buy NAME, or sell NAME
  const [verb, ClOrdID] = line.split(' ')
  client.send('D', { ClOrdID, Instrument: { Symbol: 'IF2501' }, Side: verb === 'buy' ? '1' : '2', OrderQtyData: { OrderQty: 1 }, OrdType: '1', TransactTime: new Date() })
}
