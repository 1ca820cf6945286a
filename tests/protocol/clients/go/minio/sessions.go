package main

import (
	"bytes"
	"net/url"
	"os"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	. "bleepstore/clients/exercise"
)

// sessions uses temporary credentials from STSAssumeRole, without a role and without a region.
func sessions() {
	keys := Must(credentials.NewSTSAssumeRole(URL, credentials.STSAssumeRoleOptions{
		AccessKey: os.Getenv("AWS_ACCESS_KEY_ID"), SecretKey: os.Getenv("AWS_SECRET_ACCESS_KEY"), Policy: Policy,
	}))
	server := Must(url.Parse(URL))
	session := Must(minio.New(server.Host, &minio.Options{Creds: keys, Secure: server.Scheme == "https"}))
	upload := func(key string, body []byte) error {
		_, err := session.PutObject(ctx, Bucket, key, bytes.NewReader(body), int64(len(body)), minio.PutObjectOptions{})
		return err
	}

	Doing("session uploads", func() {
		Check(upload("session/large", Large))
		Stored("session/large", Large)
	})
	Doing("session presigns URLs", func() {
		key := "session/a+b c"
		send("PUT", Must(session.PresignedPutObject(ctx, Bucket, key, time.Minute)), bytes.NewReader(Small))
		same(send("GET", Must(session.PresignedGetObject(ctx, Bucket, key, time.Minute, nil)), nil), Small)
	})
	Doing("session is refused next to its folder", func() {
		Equal(code(upload("outside", Small)), "AccessDenied")
	})
}
