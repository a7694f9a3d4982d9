// Package calibrate checks the figures of `postern chaos run` against its own history, and the history against an independent
// client. `make calibrate` runs both checks. `make compare-faults` uses such a client to compare two versions of Postern.
//
// The client and its statistics use only curl and the standard library, so that they cannot share a bug with the lab.
package calibrate

import (
	"cmp"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

const (
	requestTimeout = 5 * time.Second
	queryTimeout   = 2 * time.Second
)

// Addresses are the addresses at which users reach a cluster. CA is the path of its root certificate.
type Addresses struct {
	API, Admin, DNS, CA string
	EdgePort            int `json:"edge_port"`
}

// Client uses a cluster like a loop of curl commands: each request opens a connection, and is not repeated.
type Client struct {
	addresses Addresses
	nodes     *http.Client
	curl      *curl
	// publicHost is the name of a regional API, which the public resolver knows.
	publicHost string
	vpc        string
}

const apiDocument = `{"openapi": "3.0.1", "info": {"title": "calibration", "version": "1"},
	"x-amazon-apigateway-policy": {"Version": "2012-10-17", "Statement": [
		{"Effect": "Allow", "Principal": "*", "Action": "execute-api:Invoke", "Resource": "execute-api:/*"}]},
	"paths": {"/": {"get": {"x-amazon-apigateway-integration": {"type": "http_proxy", "httpMethod": "GET", "uri": %q}}}}}`

// NewClient deploys a private API in front of a backend, with an endpoint in every zone.
// It runs the postern binary only to put curl into the VPC.
func NewClient(binary string, addresses Addresses, backendURL string) (*Client, error) {
	c := &Client{
		addresses: addresses,
		nodes:     &http.Client{Timeout: requestTimeout, Transport: &http.Transport{DisableKeepAlives: true}},
	}
	if err := c.createEndpoint(); err != nil {
		return nil, err
	}
	privateHost, err := c.deployAPI("PRIVATE", backendURL)
	if err != nil {
		return nil, err
	}
	if c.publicHost, err = c.deployAPI("REGIONAL", backendURL); err != nil {
		return nil, err
	}
	inVPC := []string{binary, "vpc", "exec", "--api", "http://" + addresses.API, c.vpc, "--"}
	c.curl, err = startCurl("https://"+privateHost+"/live", addresses.CA, inVPC...)
	return c, err
}

// Close ends the client's processes.
func (c *Client) Close() error { return c.curl.close() }

func (c *Client) deployAPI(endpointType, backendURL string) (host string, err error) {
	body, err := c.post("apigateway", "/restapis?mode=import&endpointConfigurationTypes="+endpointType,
		fmt.Sprintf(apiDocument, backendURL))
	if err != nil {
		return "", err
	}
	var api struct{ ID string }
	if err := json.Unmarshal(body, &api); err != nil {
		return "", err
	}
	_, err = c.post("apigateway", "/restapis/"+api.ID+"/deployments", `{"stageName": "live"}`)
	return api.ID + ".execute-api.us-west-2.amazonaws.com", err
}

func (c *Client) createEndpoint() error {
	var found struct {
		VPC     string   `xml:"subnetSet>item>vpcId"`
		Subnets []string `xml:"subnetSet>item>subnetId"`
	}
	call := func(action string) error {
		body, err := c.post("ec2", "/?Version=2016-11-15&Action="+action, "")
		return cmp.Or(err, xml.Unmarshal(body, &found))
	}
	if err := call("DescribeSubnets"); err != nil {
		return err
	}
	action := "CreateVpcEndpoint&VpcEndpointType=Interface&ServiceName=com.amazonaws.us-west-2.execute-api&VpcId=" + found.VPC
	for i, subnet := range found.Subnets {
		action += fmt.Sprintf("&SubnetId.%d=%s", i+1, subnet)
	}
	c.vpc = found.VPC
	return call(action)
}

func (c *Client) post(service, path, body string) ([]byte, error) {
	return c.send(http.MethodPost, service, path, body)
}

func (c *Client) send(method, service, path, body string) ([]byte, error) {
	request, err := http.NewRequest(method, "http://"+c.addresses.API+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization",
		"AWS4-HMAC-SHA256 Credential=test/20260101/us-west-2/"+service+"/aws4_request, SignedHeaders=host, Signature=0")
	return readResponse(c.nodes.Do(request))
}

func readResponse(response *http.Response, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("%s: %s", response.Status, body)
	}
	return body, err
}

// Write commits a change that conflicts with no other write.
func (c *Client) Write() error {
	_, err := c.post("apigateway", "/apikeys", `{"name": "calibration"}`)
	return err
}

// Call calls the private API by its name, with curl.
func (c *Client) Call() error { return c.curl.get() }

// Resolve asks the public resolver for an API's address. Like a stub resolver, it makes two attempts.
func (c *Client) Resolve() error {
	if query(c.addresses.DNS, c.publicHost) == nil {
		return nil
	}
	return query(c.addresses.DNS, c.publicHost)
}

// query sends one query for an A record, because net.Resolver would repeat a failed query.
func query(server, name string) error {
	// The header asks for recursion, and announces one question.
	message := []byte{0, 1, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0}
	for label := range strings.SplitSeq(name+".", ".") {
		message = append(message, byte(len(label)))
		message = append(message, label...)
	}
	// The type is A, and the class is IN.
	message = append(message, 0, 1, 0, 1)
	conn, err := net.Dial("udp", server)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(queryTimeout))
	if _, err := conn.Write(message); err != nil {
		return err
	}
	response := make([]byte, 512)
	if _, err := conn.Read(response); err != nil {
		return err
	}
	if code, answers := response[3]&0xf, response[7]; code != 0 || answers == 0 {
		return fmt.Errorf("%s: response code %d with %d answers", name, code, answers)
	}
	return nil
}
