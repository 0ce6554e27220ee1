package path

import (
	"cmp"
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
	"sync"
	"time"

	"github.com/coder/websocket"
)

// bot sends orders over HTTP, and gets reports over a WebSocket.
type bot struct {
	login
	client *http.Client
}

func overFutures(ctx context.Context, l login) (*connection, error) {
	b := &bot{l, &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: reportRate.window}}}
	reports, err := b.listen(ctx)
	if err != nil {
		return nil, err
	}
	ctx, fail := context.WithCancelCause(ctx)
	due := make(chan int, reportRate.window)
	var senders sync.WaitGroup
	for range reportRate.window { // each request waits for its response
		senders.Go(func() {
			for id := range due {
				if err := b.order(ctx, id); err != nil {
					fail(err)
				}
			}
		})
	}
	return &connection{
		send:    func(id int) error { due <- id; return nil },
		receive: func() (int, error) { return lastEvent(ctx, reports) },
		close: func() {
			close(due)
			senders.Wait()
			fail(nil)
			_ = reports.CloseNow()
			b.client.CloseIdleConnections()
		},
	}, nil
}

// lastEvent waits for the event that ends an order.
func lastEvent(ctx context.Context, reports *websocket.Conn) (id int, err error) {
	for {
		_, text, err := reports.Read(ctx)
		if err != nil {
			return 0, cmp.Or(context.Cause(ctx), err)
		}
		var event struct {
			Order struct {
				Client string `json:"c"`
				What   string `json:"x"`
				State  string `json:"X"`
			} `json:"o"`
		}
		if err := json.Unmarshal(text, &event); err != nil {
			return 0, err
		}
		if event.Order.State == "EXPIRED" {
			return strconv.Atoi(event.Order.Client)
		}
	}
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
	c, response, err := websocket.Dial(ctx, "ws://"+b.http+"/ws/"+answer.ListenKey, nil)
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
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+b.http+path, strings.NewReader(params+"&signature="+hex.EncodeToString(mac.Sum(nil))))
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
