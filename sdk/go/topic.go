package assent

import (
	"context"
	"net/http"
	"net/url"
)

// Topic returns the Action of a message's step that goes to the subscribers which the topic has when the
// message is prepared or submitted.
func Topic(name string) string { return "topic://" + name }

// Subscribe adds a URL to a topic. The remark is for operators, and may be empty.
func (c *Client) Subscribe(ctx context.Context, topic, address, remark string) error {
	return c.do(ctx, http.MethodGet, "subscribe?"+url.Values{"topic": {topic}, "url": {address}, "remark": {remark}}.Encode(), nil)
}

// Unsubscribe removes a URL from a topic.
func (c *Client) Unsubscribe(ctx context.Context, topic, address string) error {
	return c.do(ctx, http.MethodGet, "unsubscribe?"+url.Values{"topic": {topic}, "url": {address}}.Encode(), nil)
}

// DeleteTopic removes a topic with all its subscriptions.
func (c *Client) DeleteTopic(ctx context.Context, topic string) error {
	return c.do(ctx, http.MethodDelete, "topic/"+url.PathEscape(topic), nil)
}
