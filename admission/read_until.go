package admission

import "github.com/admitd/admit/admission/internal/collection"

// Until returns a copy of the image for one listing of jobs, dead letters or permits. Its scans end early once stop
// returns true, which it must do from then on. The listing is then incomplete, and the caller must discard it.
func (im *Image) Until(stop func() bool) *Image {
	own, jobs := *im, *im.jobs
	jobs.stop = stop
	own.jobs, own.permits = &jobs, collection.Until(im.permits, stop)
	return &own
}

// Until is Image.Until for All and Top.
func (v *View) Until(stop func() bool) *View {
	own := *v
	own.flows = collection.Until(v.flows, stop)
	return &own
}
