// minio-go, the client inside mc and warp: its defaults, then with the checksums behind the body that
// those two ask for.
package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	. "bleepstore/clients/exercise"
)

var (
	ctx    = context.Background()
	client *minio.Client
)

func connect(trailing bool) *minio.Client {
	at := Must(url.Parse(URL))
	return Must(minio.New(at.Host, &minio.Options{
		Creds: credentials.NewEnvAWS(), Secure: at.Scheme == "https", TrailingHeaders: trailing,
	}))
}

func put(key string, body []byte, options minio.PutObjectOptions) (minio.UploadInfo, error) {
	return client.PutObject(ctx, Bucket, key, bytes.NewReader(body), int64(len(body)), options)
}

func get(key string, options minio.GetObjectOptions) ([]byte, error) {
	return io.ReadAll(Must(client.GetObject(ctx, Bucket, key, options)))
}

func list(prefix string, recursive bool) (keys []string) {
	for entry := range client.ListObjects(ctx, Bucket, minio.ListObjectsOptions{Prefix: prefix, Recursive: recursive}) {
		Check(entry.Err)
		keys = append(keys, entry.Key)
	}
	return keys
}

func code(err error) string { return minio.ToErrorResponse(err).Code }

func same(found, expected []byte) { Equal(bytes.Equal(found, expected), true) }

func send(method string, target *url.URL, body io.Reader) []byte {
	reply := Must(http.DefaultClient.Do(Must(http.NewRequest(method, target.String(), body))))
	defer reply.Body.Close()
	Equal(reply.StatusCode, 200)
	return Must(io.ReadAll(reply.Body))
}

func main() {
	client = connect(false)
	Doing("create bucket", func() {
		Check(client.MakeBucket(ctx, Bucket, minio.MakeBucketOptions{}))
		Equal(Must(client.BucketExists(ctx, Bucket)), true)
	})
	objects()
	for _, key := range AwkwardKeys {
		awkward(key)
	}
	many()
	presigned()
	sessions()
	Doing("public prefix", func() {
		// As `mc anonymous set download` writes it: every statement with an empty Sid.
		statement := `{"Action":["%s"],"Effect":"Allow","Principal":{"AWS":["*"]},"Resource":["arn:aws:s3:::%s"],"Sid":""}`
		read := fmt.Sprintf(statement, "s3:GetObject", Bucket+"/small*")
		look := fmt.Sprintf(statement, "s3:GetBucketLocation", Bucket)
		policy := `{"Version":"2012-10-17","Statement":[` + look + "," + read + "]}"
		Check(client.SetBucketPolicy(ctx, Bucket, policy))
		same(send("GET", Must(url.Parse(URL+"/"+Bucket+"/small")), nil), Small)
	})
	client = connect(true)
	checksums()
	Finish()
}

func objects() {
	Doing("put small", func() {
		Must(put("small", Small, minio.PutObjectOptions{}))
		Stored("small", Small)
	})
	Doing("put empty", func() {
		Must(put("empty", nil, minio.PutObjectOptions{}))
		Stored("empty", nil)
	})
	Doing("put large", func() {
		Must(put("large", Large, minio.PutObjectOptions{}))
		Stored("large", Large)
	})
	Doing("put stream", func() {
		Must(client.PutObject(ctx, Bucket, "stream", bytes.NewBuffer(Large), -1, minio.PutObjectOptions{PartSize: 5 * MiB}))
		Stored("stream", Large)
	})
	Doing("get", func() {
		same(Must(get("small", minio.GetObjectOptions{})), Small)
		same(Must(get("large", minio.GetObjectOptions{})), Large)
		_, err := get("missing", minio.GetObjectOptions{})
		Equal(code(err), "NoSuchKey")
	})
	Doing("get ranged", func() {
		options := minio.GetObjectOptions{}
		Check(options.SetRange(10, 19))
		same(Must(get("small", options)), Small[10:20])
	})
	Doing("metadata", func() {
		Must(put("meta", []byte("m"), minio.PutObjectOptions{
			UserMetadata: map[string]string{"One": "1", "Two-Words": "a b, c"}, ContentType: "text/x",
			UserTags: map[string]string{"tag": "a b"},
		}))
		found := Must(client.StatObject(ctx, Bucket, "meta", minio.StatObjectOptions{}))
		Equal(fmt.Sprint(found.UserMetadata, found.ContentType, found.UserTagCount), "map[One:1 Two-Words:a b, c]text/x1")
	})
	Doing("conditional put", func() {
		absent := minio.PutObjectOptions{}
		absent.SetMatchETagExcept("*")
		Must(put("once", []byte("1"), absent))
		_, err := put("once", []byte("x"), absent)
		Equal(code(err), "PreconditionFailed")
		Stored("once", []byte("1"))
	})
	Doing("compose", func() {
		to := minio.CopyDestOptions{Bucket: Bucket, Object: "composed"}
		source := minio.CopySrcOptions{Bucket: Bucket, Object: "large"}
		Must(client.ComposeObject(ctx, to, source, minio.CopySrcOptions{Bucket: Bucket, Object: "small"}))
		Stored("composed", append(append([]byte{}, Large...), Small...))
	})
	Doing("unfinished uploads", func() {
		core := minio.Core{Client: client}
		Must(core.NewMultipartUpload(ctx, Bucket, "unfinished", minio.PutObjectOptions{}))
		var found []string
		for entry := range client.ListIncompleteUploads(ctx, Bucket, "", true) {
			Check(entry.Err)
			found = append(found, entry.Key)
		}
		Equal(found, []string{"unfinished"})
		Check(client.RemoveIncompleteUpload(ctx, Bucket, "unfinished"))
	})
}

func awkward(key string) {
	Doing("key "+key, func() {
		Must(put(key, []byte(key), minio.PutObjectOptions{}))
		same(Must(get(key, minio.GetObjectOptions{})), []byte(key))
		Equal(list(key, true), []string{key})
		to, from := minio.CopyDestOptions{Bucket: Bucket, Object: "copies/" + key}, minio.CopySrcOptions{Bucket: Bucket, Object: key}
		Must(client.CopyObject(ctx, to, from))
		Stored("copies/"+key, []byte(key))
		Check(client.RemoveObject(ctx, Bucket, key, minio.RemoveObjectOptions{}))
		Equal(len(list(key, true)), 0)
	})
}

func many() {
	var all []string
	Doing("list 1,500 keys", func() {
		for n := range 1500 {
			all = append(all, fmt.Sprintf("many/%d/%04d", n/500, n))
			Must(put(all[n], []byte("x"), minio.PutObjectOptions{}))
		}
		Equal(strings.Join(list("many/", true), " ") == strings.Join(all, " "), true)
		Equal(list("many/", false), []string{"many/0/", "many/1/", "many/2/"})
	})
	Doing("delete many", func() {
		gone := make(chan minio.ObjectInfo)
		go func() {
			defer close(gone)
			for _, key := range all {
				gone <- minio.ObjectInfo{Key: key}
			}
		}()
		for failure := range client.RemoveObjects(ctx, Bucket, gone, minio.RemoveObjectsOptions{}) {
			Check(failure.Err)
		}
		Equal(len(list("many/", true)), 0)
	})
}

func presigned() {
	Doing("presigned get", func() {
		key := "copies/" + AwkwardKeys[6]
		same(send("GET", Must(client.PresignedGetObject(ctx, Bucket, key, time.Minute, nil)), nil), []byte(AwkwardKeys[6]))
	})
	Doing("presigned put", func() {
		send("PUT", Must(client.PresignedPutObject(ctx, Bucket, "presigned a+b", time.Minute)), bytes.NewReader(Small))
		Stored("presigned a+b", Small)
	})
}

func checksums() {
	for _, algorithm := range []minio.ChecksumType{
		minio.ChecksumCRC32, minio.ChecksumCRC32C, minio.ChecksumCRC64NVME, minio.ChecksumSHA1, minio.ChecksumSHA256,
	} {
		Doing("checksum "+algorithm.String(), func() {
			key := "sum/" + algorithm.String()
			Must(put(key, Small, minio.PutObjectOptions{Checksum: algorithm}))
			Must(put(key+" in parts", Large, minio.PutObjectOptions{Checksum: algorithm, PartSize: 5 * MiB}))
			same(Must(get(key+" in parts", minio.GetObjectOptions{Checksum: true})), Large)
			Stored(key, Small)
			Stored(key+" in parts", Large)
		})
	}
	Doing("checksum of a stream", func() {
		Must(client.PutObject(ctx, Bucket, "sum/stream", bytes.NewBuffer(Large), -1, minio.PutObjectOptions{PartSize: 5 * MiB}))
		Stored("sum/stream", Large)
	})
}
