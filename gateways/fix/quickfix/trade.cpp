// Trades on a playground with QuickFIX/C++, a library of many FIX clients. `make fix` builds and runs it.
#include <quickfix/Application.h>
#include <quickfix/MessageStore.h>
#include <quickfix/Session.h>
#include <quickfix/SessionSettings.h>
#include <quickfix/SocketInitiator.h>
#include <quickfix/fix44/MarketDataRequest.h>
#include <quickfix/fix44/NewOrderSingle.h>
#include <quickfix/fix44/OrderCancelReplaceRequest.h>
#include <quickfix/fix44/OrderCancelRequest.h>
#include <quickfix/fix44/OrderMassStatusRequest.h>

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <condition_variable>
#include <deque>
#include <iostream>
#include <mutex>
#include <set>
#include <sstream>

using namespace FIX;

static std::string get(const FieldMap &m, int tag) { return m.isSetField(tag) ? m.getField(tag) : ""; }

// now returns the time of a request.
static TransactTime now() { return TransactTime(UtcTimeStamp()); }

static void fail(const std::string &what) { throw std::runtime_error(what); }

static std::string readable(const Message &m) {
  std::string text = m.toString();
  for (char &c : text)
    if (c == '\x01') c = '|';
  return text;
}

// Playground is a whole exchange on this machine.
struct Playground {
  pid_t pid;
  std::string where; // one line of JSON

  Playground() {
    int out[2];
    if (pipe(out) != 0) fail("no pipe");
    pid = fork();
    if (pid == 0) {
      dup2(out[1], 1);
      close(out[0]);
      execl("../../../bin/countinghouse", "countinghouse", "playground", "-o", "json", "--replicas", "1", (char *)0);
      _exit(127);
    }
    close(out[1]);
    for (char c; read(out[0], &c, 1) == 1 && c != '\n';) where += c;
    if (where.empty()) fail("the playground did not start: run make build");
  }
  ~Playground() {
    kill(pid, SIGINT);
    waitpid(pid, 0, 0);
  }
  // after returns the value behind a name, from some other text on.
  std::string after(const std::string &name, const std::string &from = "{") const {
    size_t at = where.find("\"" + name + "\":", where.find(from));
    if (at == std::string::npos) fail("no " + name + " in " + where);
    at += name.size() + 3;
    if (where[at] == '"') at++;
    return where.substr(at, where.find_first_of("\",}", at) - at);
  }
};

// Bot is logged on with an API key. It collects what it is told.
struct Bot : NullApplication {
  std::string key, secret;
  SessionID id;
  std::mutex mu;
  std::condition_variable news;
  std::deque<Message> in;
  int logons = 0;
  std::set<std::string> seen; // ExecIDs

  void onCreate(const SessionID &s) { id = s; }
  void onLogon(const SessionID &) {
    std::lock_guard<std::mutex> l(mu);
    logons++;
    news.notify_all();
  }
  void toAdmin(Message &m, const SessionID &) {
    std::string type = get(m.getHeader(), FIELD::MsgType);
    if (type == "A") {
      m.setField(FIELD::Username, key);
      m.setField(FIELD::Password, secret);
    }
    if (type == "3") std::cerr << "the client has refused a message: " << readable(m) << std::endl, _exit(1);
  }
  void fromApp(const Message &m, const SessionID &) throw(FieldNotFound, IncorrectDataFormat, IncorrectTagValue, UnsupportedMessageType) {
    std::lock_guard<std::mutex> l(mu);
    if (get(m.getHeader(), FIELD::MsgType) == "8") {
      if (get(m, FIELD::ExecID) != "0" && !seen.insert(get(m, FIELD::ExecID)).second) std::cerr << "this came twice: " << readable(m) << std::endl, _exit(1);
    }
    in.push_back(m);
    news.notify_all();
  }
  void awaitLogon(int count) {
    std::unique_lock<std::mutex> l(mu);
    if (!news.wait_for(l, std::chrono::seconds(60), [&] { return logons >= count; })) fail("not logged on");
  }
  // next returns the next message, which must have these fields.
  Message next(std::initializer_list<std::pair<int, std::string>> want) {
    std::unique_lock<std::mutex> l(mu);
    if (!news.wait_for(l, std::chrono::seconds(60), [&] { return !in.empty(); })) fail("no message came");
    Message m = in.front();
    in.pop_front();
    for (auto &w : want)
      if ((w.first == FIELD::MsgType ? get(m.getHeader(), w.first) : get(m, w.first)) != w.second)
        fail("tag " + std::to_string(w.first) + " is not " + w.second + " in " + readable(m));
    return m;
  }
  void send(Message &m) { Session::sendToTarget(m, id); }
  void order(const std::string &name, char side, char type, double price, int lots) {
    FIX44::NewOrderSingle m(ClOrdID(name), Side(side), now(), OrdType(type));
    m.set(Symbol("IF2501"));
    m.set(OrderQty(lots));
    if (type == OrdType_LIMIT) m.set(Price(price));
    send(m);
  }
};

static void trade(const Playground &p, Bot &c) {
  c.awaitLogon(1);
  c.order("first", Side_BUY, OrdType_LIMIT, 3800, 2);
  c.next({{35, "8"}, {150, "0"}, {11, "first"}, {1, p.after("account")}, {44, "3800.0"}});
  FIX44::OrderCancelReplaceRequest r(OrigClOrdID("first"), ClOrdID("second"), Side(Side_BUY), now(), OrdType(OrdType_LIMIT));
  r.set(Symbol("IF2501"));
  r.set(OrderQty(3));
  r.set(Price(3800.2));
  c.send(r);
  c.next({{35, "8"}, {150, "5"}, {11, "second"}, {41, "first"}, {151, "3"}});
  c.order("bought", Side_BUY, OrdType_MARKET, 0, 1);
  c.next({{150, "0"}, {11, "bought"}});
  c.next({{150, "F"}, {39, "2"}, {32, "1"}});
  c.order("sold", Side_SELL, OrdType_MARKET, 0, 1);
  c.next({{150, "0"}, {11, "sold"}});
  c.next({{150, "F"}, {39, "2"}});
  c.order("far off", Side_BUY, OrdType_LIMIT, 9999, 1);
  c.next({{150, "8"}, {39, "8"}, {11, "far off"}});
  std::cout << "traded" << std::endl;

  FIX44::MarketDataRequest d(MDReqID("book"), SubscriptionRequestType(SubscriptionRequestType_SNAPSHOT), MarketDepth(5));
  for (char type : {MDEntryType_BID, MDEntryType_OFFER}) {
    FIX44::MarketDataRequest::NoMDEntryTypes g;
    g.set(MDEntryType(type));
    d.addGroup(g);
  }
  FIX44::MarketDataRequest::NoRelatedSym g;
  g.set(Symbol("IF2501"));
  d.addGroup(g);
  c.send(d);
  Message book = c.next({{35, "W"}, {262, "book"}, {55, "IF2501"}});
  if (book.groupCount(FIELD::NoMDEntries) < 2) fail("the book is empty: " + readable(book));
  std::cout << "saw the book" << std::endl;

  kill(std::stoi(p.after("pid", "\"name\":\"gateway\"")), SIGKILL);
  c.awaitLogon(2);
  FIX44::OrderMassStatusRequest s(MassStatusReqID("all"), MassStatusReqType(7));
  c.send(s);
  c.next({{35, "8"}, {150, "I"}, {11, "second"}, {38, "3"}, {911, "1"}});
  std::cout << "found its order again after the gateway was killed" << std::endl;

  kill(std::stoi(p.after("pid", "\"name\":\"exchange ")), SIGKILL); // the first one takes requests
  FIX44::OrderCancelRequest x(OrigClOrdID("second"), ClOrdID("third"), Side(Side_BUY), now());
  x.set(Symbol("IF2501"));
  x.set(OrderQty(3));
  c.send(x);
  c.next({{35, "8"}, {150, "4"}, {11, "third"}, {41, "second"}, {151, "0"}});
  std::cout << "cancelled it after an exchange was killed" << std::endl;
}

int main(int, char **args) try {
  std::string dictionary = args[1] ? args[1] : "";
  Playground p;
  Bot c;
  c.key = p.after("key");
  c.secret = p.after("secret");
  std::string at = p.after("fix");
  std::stringstream text;
  text << "[DEFAULT]\nConnectionType=initiator\nHeartBtInt=5\nReconnectInterval=1\nStartTime=00:00:00\nEndTime=00:00:00\n"
       << "DataDictionary=" << dictionary << "\nSocketConnectHost=" << at.substr(0, at.find(':')) << "\nSocketConnectPort=" << at.substr(at.find(':') + 1)
       << "\n[SESSION]\nBeginString=FIX.4.4\nSenderCompID=GUEST\nTargetCompID=COUNTINGHOUSE\n";
  SessionSettings settings(text);
  MemoryStoreFactory store;
  SocketInitiator initiator(c, store, settings);
  initiator.start();
  std::string why;
  try {
    trade(p, c);
  } catch (const std::exception &e) {
    why = e.what();
  }
  initiator.stop();
  if (!why.empty()) fail(why);
  return 0;
} catch (const std::exception &e) {
  std::cerr << e.what() << std::endl;
  return 1;
}
