package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	random "math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"slices"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

const timeout = 30 * time.Second

var ctx = context.Background()

// Requests sends the requests of all clients. Each client has a copy of the random body.
type Requests struct {
	core    *minio.Core
	body    []byte
	options minio.PutObjectOptions
	run     string // part of new keys, so that a PUT never replaces an object
}

func prepare() (*Requests, error) {
	if !slices.Contains([]string{"fill", "get", "get-once", "put"}, *operation) {
		return nil, fmt.Errorf("unknown operation %q, see -help", *operation)
	}
	address, err := url.Parse(*endpoint)
	if err != nil {
		return nil, err
	}
	secure := address.Scheme == "https"
	r := &Requests{run: rand.Text()[:8]}
	if sendsBodies() {
		r.body = make([]byte, *size)
		rand.Read(r.body)
	}
	if err := r.chooseKind(secure); err != nil {
		return nil, err
	}
	transport, err := newTransport()
	if err != nil {
		return nil, err
	}
	r.core, err = minio.NewCore(address.Host, &minio.Options{
		Creds:           credentials.NewStaticV4(*accessKey, *secretKey, ""),
		Secure:          secure,
		Transport:       transport,
		Region:          "us-east-1",
		MaxRetries:      1,
		TrailingHeaders: r.options.Checksum.IsSet(),
		CustomSHA256:    chunkHashers(r.body),
	})
	if err == nil && *operation == "fill" {
		if exists, _ := r.core.BucketExists(ctx, *bucket); !exists {
			err = r.core.MakeBucket(ctx, *bucket, minio.MakeBucketOptions{})
		}
	}
	return r, err
}

func sendsBodies() bool { return *operation == "fill" || *operation == "put" }

// chooseKind sets the options with which the SDK sends bodies as -kind says.
func (r *Requests) chooseKind(secure bool) error {
	switch *kind {
	case "chunks":
		if secure && sendsBodies() {
			return errors.New("minio-go signs chunks only over HTTP, choose another -kind")
		}
	case "hash":
		r.options.DisableContentSha256 = true
	case "trailer":
		r.options.DisableContentSha256 = true
		r.options.Checksum = minio.ChecksumCRC32
	case "unsigned":
		r.options.DisableContentSha256 = true
	default:
		return fmt.Errorf("unknown kind %q, see -help", *kind)
	}
	return nil
}

// newTransport returns a transport for HTTP/1.1 that keeps one connection for each client.
func newTransport() (*http.Transport, error) {
	transport := &http.Transport{
		MaxConnsPerHost:       *clients,
		MaxIdleConnsPerHost:   *clients,
		DisableCompression:    true,
		ResponseHeaderTimeout: timeout,
		TLSHandshakeTimeout:   timeout,
	}
	if *certificate != "" {
		text, err := os.ReadFile(*certificate)
		if err != nil {
			return nil, err
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(text)
	}
	return transport, nil
}

// send sends one request, checks the reply, and returns the length of its body.
func (r *Requests) send(number int64, body, buffer []byte) (int64, error) {
	switch *operation {
	case "fill":
		return 0, r.put(filledKey(number), body)
	case "get":
		return r.get(filledKey(random.Int64N(*objects)), buffer)
	case "get-once":
		return r.get(filledKey(number), buffer)
	}
	return 0, r.put(fmt.Sprintf("%s/%d/new-%s/%07d", *prefix, *size, r.run, number), body)
}

// put first changes each MiB of the body. Otherwise a server that deduplicates blocks would store almost nothing.
func (r *Requests) put(key string, body []byte) error {
	for block := range slices.Chunk(body, 1<<20) {
		rand.Read(block[:min(idSize, len(block))])
	}
	options := r.options
	bodyHash := ""
	if *kind == "hash" {
		hash := sha256.Sum256(body)
		bodyHash = hex.EncodeToString(hash[:])
		options.UserMetadata = map[string]string{minio.ChecksumCRC32.Key(): minio.ChecksumCRC32.ChecksumBytes(body).Encoded()}
	}
	info, err := r.core.PutObject(ctx, *bucket, key, bytes.NewReader(body), *size, "", bodyHash, options)
	if err == nil && info.ETag == "" {
		return errors.New("the reply to a PUT has no ETag")
	}
	return err
}

func (r *Requests) get(key string, buffer []byte) (int64, error) {
	body, _, _, err := r.core.GetObject(ctx, *bucket, key, minio.GetObjectOptions{})
	if err != nil {
		return 0, err
	}
	defer body.Close()
	var received int64
	for err == nil {
		var count int
		count, err = body.Read(buffer)
		received += int64(count)
	}
	if err != io.EOF {
		return 0, err
	}
	return received, checkLength(received)
}

func filledKey(number int64) string { return fmt.Sprintf("%s/%d/%07d", *prefix, *size, number) }

func checkLength(length int64) error {
	if length != *size {
		return fmt.Errorf("the object has %d bytes instead of %d", length, *size)
	}
	return nil
}
