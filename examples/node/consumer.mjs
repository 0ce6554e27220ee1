// node consumer.mjs ADDRESS[,ADDRESS] FILE
//
// Copies all trades and busts from the feed to FILE, a line for each transaction. A line also has the position, so the trades and
// the place to resume from are saved together. With a database, write both in one transaction.
import fs from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { connectFeed, status } from './connect.mjs'

const [addresses, file] = process.argv.slice(2)
const connectMillis = 2000

const saved = fs.readFileSync(file, { encoding: 'utf8', flag: 'a+' })
fs.truncateSync(file, saved.lastIndexOf('\n') + 1) // a kill may have torn the last line
let after = JSON.parse(saved.split('\n').at(-2) ?? '{}').position

for (;; await pause(100)) {
  const feed = connectFeed(addresses)
  try {
    const stream = feed.follow({ after, types: ['trade'], corrections: true })
    feed.waitForReady(Date.now() + connectMillis, (error) => {
      if (error) stream.cancel()
    })
    let trades = []
    for await (const { position, events, more } of stream) {
      for (const { instrument, trade, bust, undoesNothing } of events) {
        if (undoesNothing) continue
        trades.push(bust ? { id: bust.tradeId, instrument, price: bust.price, busted: true } : { id: trade.tradeId, instrument, price: trade.price })
      }
      if (more) continue
      fs.appendFileSync(file, JSON.stringify({ position, trades }) + '\n')
      after = position
      trades = []
    }
  } catch (error) {
    if (![status.UNAVAILABLE, status.CANCELLED].includes(error.code)) throw error
  } finally {
    feed.close()
  }
}
