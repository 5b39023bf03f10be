// Calls every method of franz-go's schema registry client on an empty registry: registry URL,URL,...
//
// Each request goes to the next URL, so every read follows a write on another node. The variables REGISTRY_CA,
// REGISTRY_USER and REGISTRY_PASSWORD turn on TLS and the login. The program prints "ok STEP" or "failed STEP: why".
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"reflect"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
)

var (
	ctx    = context.Background()
	urls   []string
	sent   atomic.Int64
	client *sr.Client
)

func main() {
	urls = strings.Split(os.Args[1], ",")
	client = connect(os.Getenv("REGISTRY_USER"), os.Getenv("REGISTRY_PASSWORD"))
	passed := true
	for _, each := range steps {
		passed = run(each.name, each.step) && passed
	}
	if os.Getenv("REGISTRY_USER") != "" {
		passed = run("logins", logins) && passed
	}
	if !passed {
		os.Exit(1)
	}
}

func run(name string, step func()) (passed bool) {
	defer func() {
		if why := recover(); why != nil {
			fmt.Printf("failed %s: %v\n", name, why)
		}
	}()
	step()
	fmt.Println("ok", name)
	return true
}

func connect(user, password string) *sr.Client {
	transport := &http.Transport{}
	if path := os.Getenv("REGISTRY_CA"); path != "" {
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(must(os.ReadFile(path)))
	}
	options := []sr.ClientOpt{
		sr.URLs(urls[0]),
		sr.HTTPClient(&http.Client{Transport: transport, Timeout: time.Minute}),
		sr.PreReq(func(request *http.Request) error {
			request.Host = must(url.Parse(urls[int(sent.Add(1))%len(urls)])).Host
			request.URL.Host = request.Host
			return nil
		}),
	}
	if user != "" {
		options = append(options, sr.BasicAuth(user, password))
	}
	return must(sr.NewClient(options...))
}

func logins() {
	for _, stranger := range []*sr.Client{connect("", ""), connect(os.Getenv("REGISTRY_USER"), "wrong")} {
		refused(401, failure(stranger.Subjects(ctx)))
		refused(401, failure(stranger.CreateSchema(ctx, "strange", order(""))))
	}
	refused(sr.ErrSubjectNotFound.Code, failure(client.SubjectVersions(ctx, "strange")))
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func failure[T any](_ T, err error) error { return err }

func equal[T any](got, wanted T) {
	if !reflect.DeepEqual(got, wanted) {
		panic(fmt.Sprintf("got %+v instead of %+v", got, wanted))
	}
}

func refused(code int, err error) {
	var response *sr.ResponseError
	if !errors.As(err, &response) {
		panic(fmt.Sprintf("got %v instead of the error %d", err, code))
	}
	if response.ErrorCode != code || !strings.HasPrefix(fmt.Sprint(code), fmt.Sprint(response.StatusCode)) {
		panic(fmt.Sprintf("%s %s: got status %d and %s instead of the error %d",
			response.Method, response.URL, response.StatusCode, response.Raw, code))
	}
}
