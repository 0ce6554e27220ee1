// A FIX client made with QuickFIX/C++. It reads commands from standard input and prints the messages that it receives.
// ../clients.test.mjs drives it.
#include <quickfix/Application.h>
#include <quickfix/FileStore.h>
#include <quickfix/Session.h>
#include <quickfix/SessionSettings.h>
#include <quickfix/SocketInitiator.h>
#include <quickfix/fix44/MarketDataRequest.h>
#include <quickfix/fix44/NewOrderSingle.h>
#include <quickfix/fix44/OrderCancelReplaceRequest.h>
#include <quickfix/fix44/OrderCancelRequest.h>
#include <quickfix/fix44/OrderMassStatusRequest.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <sstream>

using namespace FIX;

static std::string env(const char *name) { return getenv(name) ? getenv(name) : ""; }

static void print(const Message &m) {
  std::string text = m.toString();
  std::replace(text.begin(), text.end(), '\x01', '|');
  std::cout << text << std::endl;
}

// Bot logs on with an API key.
struct Bot : NullApplication {
  SessionID id;
  Message logon;

  void onCreate(const SessionID &s) { id = s; }
  void onLogon(const SessionID &) { print(logon); }
  void toAdmin(Message &m, const SessionID &) {
    std::string type = m.getHeader().getField(FIELD::MsgType), since = env("FIX_SINCE");
    if (type == MsgType_Reject) print(m);
    if (type != MsgType_Logon) return;
    m.setField(Username(env("FIX_KEY")));
    m.setField(Password(env("FIX_SECRET")));
    if (since.empty()) return;
    m.setField(RawDataLength(since.size()));
    m.setField(RawData(since));
  }
  void fromAdmin(const Message &m, const SessionID &) throw(FieldNotFound, IncorrectDataFormat, IncorrectTagValue, RejectLogon) {
    std::string type = m.getHeader().getField(FIELD::MsgType);
    if (type == MsgType_Logon) logon = m;
    if (type == MsgType_Reject) print(m);
  }
  void fromApp(const Message &m, const SessionID &) throw(FieldNotFound, IncorrectDataFormat, IncorrectTagValue, UnsupportedMessageType) { print(m); }
};

static Message book(const std::string &name) {
  FIX44::MarketDataRequest m(MDReqID(name), SubscriptionRequestType(SubscriptionRequestType_SNAPSHOT), MarketDepth(5));
  for (char type : {MDEntryType_BID, MDEntryType_OFFER}) {
    FIX44::MarketDataRequest::NoMDEntryTypes g;
    g.set(MDEntryType(type));
    m.addGroup(g);
  }
  FIX44::MarketDataRequest::NoRelatedSym g;
  g.set(Symbol("IF2501"));
  m.addGroup(g);
  return m;
}

// request makes the message for a command: buy|sell NAME [PRICE], replace NAME OLD PRICE, cancel NAME OLD, book NAME or status NAME.
static Message request(const std::string &line) {
  std::istringstream words(line);
  std::string verb, name, old;
  double price = 0;
  words >> verb >> name;
  if (verb == "book") return book(name);
  if (verb == "status") return FIX44::OrderMassStatusRequest(MassStatusReqID(name), MassStatusReqType(7));
  if (verb == "replace" || verb == "cancel") words >> old;
  words >> price;
  Side side(verb == "sell" ? Side_SELL : Side_BUY);
  OrdType type(price ? OrdType_LIMIT : OrdType_MARKET);
  TransactTime now;
  Message m = FIX44::NewOrderSingle(ClOrdID(name), side, now, type);
  if (verb == "replace") m = FIX44::OrderCancelReplaceRequest(OrigClOrdID(old), ClOrdID(name), side, now, type);
  if (verb == "cancel") m = FIX44::OrderCancelRequest(OrigClOrdID(old), ClOrdID(name), side, now);
  m.setField(Symbol("IF2501"));
  m.setField(OrderQty(1));
  if (price) m.setField(Price(price));
  return m;
}

int main() {
  std::stringstream text;
  text << "[DEFAULT]\nConnectionType=initiator\nHeartBtInt=30\nReconnectInterval=1\nDataDictionary=FIX44.xml"
       << "\nStartTime=" << env("FIX_DAY_START") << "\nEndTime=" << env("FIX_DAY_END")
       << "\nSocketConnectHost=" << env("FIX_HOST") << "\nSocketConnectPort=" << env("FIX_PORT")
       << "\n[SESSION]\nBeginString=FIX.4.4\nTargetCompID=COUNTINGHOUSE\nSenderCompID=" << env("FIX_SENDER") << "\n";
  SessionSettings settings(text);
  Bot bot;
  FileStoreFactory store(env("FIX_STORE"));
  SocketInitiator initiator(bot, store, settings);
  if (!env("FIX_REWIND").empty()) Session::lookupSession(bot.id)->setNextTargetMsgSeqNum(1);
  initiator.start();
  for (std::string line; std::getline(std::cin, line);) {
    Message m = request(line);
    Session::sendToTarget(m, bot.id);
  }
  initiator.stop();
}
