package client

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Group counts the queued, running and dead jobs in a tenant's group. It retries transient failures.
func (c *Client) Group(ctx context.Context, pool, tenant, group string) (*admitv1.Group, error) {
	if group == "" { // ListGroups would return the tenant's other groups
		return nil, errors.New("group must not be empty")
	}
	var page *admitv1.ListGroupsResponse
	err := c.retry(ctx, func(ctx context.Context) (err error) {
		page, err = c.dueWork.ListGroups(ctx, &admitv1.ListGroupsRequest{Pool: pool, Tenant: tenant, Group: group})
		return err
	})
	if err != nil {
		return nil, err
	}
	return page.GetGroups()[0], nil
}

// PauseGroup holds a group's current and future jobs until ResumeGroup. Running jobs continue. It retries transient
// failures, and needs the operator role and a connection to nodes, not to a sidecar.
func (c *Client) PauseGroup(ctx context.Context, pool, tenant, group string) error {
	target := &admitv1.PauseRequest_Group{Group: &admitv1.GroupTarget{Tenant: tenant, Group: group}}
	return c.switchGroup(ctx, func(ctx context.Context) error {
		_, err := c.policy.Pause(ctx, &admitv1.PauseRequest{Pool: pool, Target: target})
		return err
	})
}

// ResumeGroup undoes PauseGroup, and has the same requirements.
func (c *Client) ResumeGroup(ctx context.Context, pool, tenant, group string) error {
	target := &admitv1.ResumeRequest_Group{Group: &admitv1.GroupTarget{Tenant: tenant, Group: group}}
	return c.switchGroup(ctx, func(ctx context.Context) error {
		_, err := c.policy.Resume(ctx, &admitv1.ResumeRequest{Pool: pool, Target: target})
		return err
	})
}

func (c *Client) switchGroup(ctx context.Context, call func(context.Context) error) error {
	err := c.retry(ctx, call)
	if status.Code(err) == codes.Unimplemented {
		return fmt.Errorf("a sidecar cannot pause or resume a group; connect to the cluster's nodes: %w", err)
	}
	return err
}
