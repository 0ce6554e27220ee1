package protocols

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/coder/websocket"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// bot sends orders over HTTP, and gets reports over a WebSocket.
type bot struct {
	*world
	client *http.Client
}

func overFutures(ctx context.Context, dir string, reported func(int)) (*connection, error) {
	w, err := start(ctx, dir)
	if err != nil {
		return nil, err
	}
	b := &bot{w, &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: senders}}}
	reports, err := b.listen(ctx)
	if err != nil {
		w.close()
		return nil, err
	}
	go func() {
		for {
			_, text, err := reports.Read(ctx)
			if err != nil {
				return
			}
			var event struct {
				Order struct {
					Client string `json:"c"`
					What   string `json:"x"`
				} `json:"o"`
			}
			if err := json.Unmarshal(text, &event); err != nil || event.Order.What != "NEW" {
				continue
			}
			if id, err := strconv.Atoi(event.Order.Client); err == nil {
				reported(id)
			}
		}
	}()
	return &connection{send: b.order, close: func() error {
		_ = reports.CloseNow()
		b.client.CloseIdleConnections()
		w.close()
		return nil
	}}, nil
}

func (b *bot) listen(ctx context.Context) (*websocket.Conn, error) {
	text, err := b.post(ctx, "/fapi/v1/listenKey", "")
	if err != nil {
		return nil, err
	}
	var answer struct{ ListenKey string }
	if err := json.Unmarshal(text, &answer); err != nil {
		return nil, err
	}
	c, response, err := websocket.Dial(ctx, "ws://"+b.gateway.Address()+"/ws/"+answer.ListenKey, nil)
	if response != nil && response.Body != nil {
		_ = response.Body.Close()
	}
	return c, err
}

func (b *bot) order(ctx context.Context, id int) error {
	_, err := b.post(ctx, "/fapi/v1/order", fmt.Sprintf("symbol=%s&side=BUY&type=LIMIT&timeInForce=IOC&quantity=1&price=%s&newClientOrderId=%d&", instrument, price, id))
	return err
}

// post sends a signed request.
func (b *bot) post(ctx context.Context, path, params string) ([]byte, error) {
	params += "timestamp=" + strconv.FormatInt(time.Now().UnixMilli(), 10)
	mac := hmac.New(sha256.New, []byte(b.secret))
	mac.Write([]byte(params))
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+b.gateway.Address()+path, strings.NewReader(params+"&signature="+hex.EncodeToString(mac.Sum(nil))))
	if err != nil {
		return nil, err
	}
	request.Header.Set("X-MBX-APIKEY", b.key)
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	answer, err := b.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s %s", path, answer.Status, text)
	}
	return text, err
}

func overGRPC(ctx context.Context, dir string, reported func(int)) (*connection, error) {
	w, err := start(ctx, dir)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	reports, err := pb.NewMarketDataClient(w.Conns[0]).Executions(ctx, &pb.ExecutionsRequest{Account: account, NumbersOnly: true})
	if err == nil {
		_, err = reports.Header() // it is subscribed
	}
	var session pb.OrderEntry_SessionClient
	if err == nil {
		session, err = pb.NewOrderEntryClient(w.Conns[0]).Session(ctx)
	}
	if err != nil {
		cancel()
		w.close()
		return nil, err
	}
	go func() {
		for {
			e, err := reports.Recv()
			if err != nil {
				return
			}
			if e.Kind == pb.ExecutionKind_EXECUTION_KIND_ACCEPTED {
				reported(int(e.Order.ClientOrderId))
			}
		}
	}()
	go func() {
		for {
			if _, err := session.Recv(); err != nil {
				return
			}
		}
	}()
	requests := make(chan *pb.SessionRequest, senders)
	go func() {
		for {
			select {
			case r := <-requests:
				if err := session.Send(r); err != nil {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}()
	send := func(ctx context.Context, id int) error {
		r := &pb.SessionRequest{RequestId: uint64(id), Request: &pb.SessionRequest_Submit{Submit: &pb.SubmitRequest{
			Instrument: instrument, Account: account, ClientOrderId: uint64(id), Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN,
			TimeInForce: pb.TimeInForce_TIME_IN_FORCE_IOC, Price: price, Volume: 1,
		}}}
		select {
		case requests <- r:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return &connection{send: send, close: func() error {
		cancel()
		w.close()
		return nil
	}}, nil
}
