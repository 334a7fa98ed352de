package share

import "time"

// due releases expired shares and those of idle accounts. It returns the time until it should
// be called again.
func (b *book) due() (wait time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.now()
	for a, any := b.agenda.First(); any; a, any = b.agenda.First() {
		if wait = a.dueAt.Sub(now); wait > 0 {
			return wait
		}
		b.endOver(a, now)
		if now.Sub(a.lastAsked) >= a.idleAfter() {
			b.giveBackAll(a, "idle")
			a.rest(now)
		}
		b.schedule(a)
	}
	return time.Hour
}

// schedule sets an account's next check for when its first share ends or it would become idle.
// Requests in between do not move the check, which takes them into account when it runs.
func (b *book) schedule(a *account) {
	if len(a.held) == 0 {
		b.agenda.Set(a, time.Time{})
		return
	}
	at := a.lastAsked.Add(a.idleAfter())
	for _, s := range a.held {
		if s.end.Before(at) {
			at = s.end
		}
	}
	b.agenda.Set(a, at)
}

// endOver gives back the shares of an account that have come to their end.
func (b *book) endOver(a *account, now time.Time) {
	for _, s := range a.held {
		if !now.Before(s.end) {
			b.giveBack(a.drop(func(s *share) bool { return now.Before(s.end) }), "ending")
			return
		}
	}
}

// giveBackAll gives back all that an account holds.
func (b *book) giveBackAll(a *account, cause string) {
	b.giveBack(a.drop(func(*share) bool { return false }), cause)
}

// giveBack has shares given back that are in no account any more.
func (b *book) giveBack(shares []*share, cause string) {
	if len(shares) == 0 {
		return
	}
	for _, s := range shares {
		s.cause = cause
	}
	b.ended = append(b.ended, shares...)
	b.agenda.Wake()
}

// toReturn takes shares to give back, most at a time. Those that the cluster takes as
// spent by now are forgotten.
func (b *book) toReturn(most int) []*share {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.now()
	var batch []*share
	n := 0
	for _, s := range b.ended {
		if n++; now.Before(s.lost) {
			batch = append(batch, s)
		} else {
			b.observer.Returned(s.cause, "expired")
		}
		if len(batch) == most {
			break
		}
	}
	b.ended = append([]*share(nil), b.ended[n:]...)
	return batch
}

// returned notes that the cluster has taken back a share of the key.
func (b *book) returned(key Key) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if at := b.accounts[key]; at != nil {
		at.Value.(*account).returned(b.now())
	}
}

// notReturned queues shares for a retry after their release failed.
func (b *book) notReturned(batch []*share) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ended = append(b.ended, batch...)
}

// close has all that is held given back, and nothing leased any more.
func (b *book) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	for at := b.recent.Front(); at != nil; at = at.Next() {
		a := at.Value.(*account)
		b.giveBackAll(a, "stopping")
		b.schedule(a)
	}
}
