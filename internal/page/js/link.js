// The stream of news from the gateway. It comes back by itself, and says when it is silent.
const silence = 2500, pauseMin = 250, pauseMax = 4000

export class Link {
  #source; #pause = pauseMin; #heard = 0; #again; #open = false

  // on has a function for each kind of news; state is told how the link is.
  constructor(on, state) {
    this.on = on
    this.state = state
    setInterval(() => this.tell(), 250)
    // A page that nobody sees needs no news, and browsers allow only a few streams to one server.
    document.addEventListener('visibilitychange', () => document.hidden ? this.rest() : this.watch(this.instrument))
  }

  // rest stops the news until the page is seen again.
  rest() {
    clearTimeout(this.#again)
    this.#source?.close()
    this.#open = false
  }

  // watch asks for the news of an instrument, besides those of everything.
  watch(instrument) {
    this.instrument = instrument
    this.rest()
    const source = this.#source = new EventSource('watch' + (instrument ? '?instrument=' + encodeURIComponent(instrument) : ''))
    for (const [kind, use] of Object.entries(this.on)) {
      source.addEventListener(kind, e => {
        this.#heard = performance.now()
        this.#open = true
        this.#pause = pauseMin
        use(JSON.parse(e.data))
      })
    }
    source.onerror = () => {
      source.close() // the browser would give up after some errors, and wait for seconds after others
      this.#open = false
      this.#again = setTimeout(() => this.watch(this.instrument), this.#pause)
      this.#pause = Math.min(2 * this.#pause, pauseMax)
      this.tell()
    }
  }

  tell() {
    const quiet = performance.now() - this.#heard
    this.state({ ever: this.#heard > 0, live: this.#open && quiet < silence, quiet })
  }
}
