// Package retry has what the operator's controllers share when the API server returns an error.
package retry

import (
	"time"

	"golang.org/x/time/rate"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// delayFirst and DelayMax bound the delay after an error. Retries must stay frequent, because
// no watch reports that the cause, such as a quota, has been fixed.
const (
	delayFirst = 100 * time.Millisecond
	DelayMax   = 15 * time.Second
)

// Delays returns a controller's rate limiter for retries: exponential backoff per request, and at most 10
// retries a second in total. The library's default backoff grows to 16 minutes.
func Delays() workqueue.TypedRateLimiter[reconcile.Request] {
	return workqueue.NewTypedMaxOfRateLimiter(
		workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](delayFirst, DelayMax),
		&workqueue.TypedBucketRateLimiter[reconcile.Request]{Limiter: rate.NewLimiter(10, 100)},
	)
}

// Refused reports whether a write will fail until somebody corrects something. A webhook that
// denies a request without a code causes Bad Request.
func Refused(err error) bool {
	return apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err)
}
