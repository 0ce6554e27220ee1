// Saves all rows of a statement as a file. The server writes the CSV, and keeps texts from becoming formulas.
import { statement } from './api.js'
import { make } from './dom.js'

const quote = 0x22, lineEnd = 0x0a
const byteOrderMark = '\ufeff' // without it, spreadsheets do not read UTF-8

// saveCSV returns the number of rows. It tells progress how many have come so far.
export async function saveCSV(sql, skipClusters, signal, progress) {
  const response = await statement(sql, [], { format: 'csv', skipClusters }, signal)
  let rows = -1, isQuoted = false // the first line is the header
  const counter = new TransformStream({
    transform(bytes, out) {
      for (const byte of bytes) {
        if (byte === quote) isQuoted = !isQuoted
        else if (byte === lineEnd && !isQuoted) rows++
      }
      progress(Math.max(rows, 0))
      out.enqueue(bytes)
    },
  })
  const whole = await new Response(response.body.pipeThrough(counter)).blob().catch(e => {
    throw signal.aborted ? e : new Error('The result broke off, so nothing was saved. The statement has failed on a later row, or has run for too long.')
  })
  const href = URL.createObjectURL(new Blob([byteOrderMark, whole], { type: 'text/csv' }))
  make('a', { href, download: 'result.csv' }).click()
  setTimeout(() => URL.revokeObjectURL(href), 60_000)
  return rows
}
