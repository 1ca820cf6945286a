package main

import (
	"crypto/sha256"
	"hash"
	"slices"

	md5simd "github.com/minio/md5-simd"
)

const (
	chunkSize = 64 << 10 // of minio-go
	idSize    = 16       // this many random bytes identify a chunk
)

// chunkHasher is a SHA-256 that knows the hashes of the body's chunks. The generator shares the processors with the
// server, and would otherwise need as much time for SHA-256 as the server. A wrong hash makes the signature wrong.
type chunkHasher struct {
	hash.Hash
	hashes map[[idSize]byte][sha256.Size]byte
	known  []byte
}

func chunkHashers(body []byte) func() md5simd.Hasher {
	hashes := map[[idSize]byte][sha256.Size]byte{}
	for chunk := range slices.Chunk(body, chunkSize) {
		if len(chunk) == chunkSize {
			hashes[[idSize]byte(chunk)] = sha256.Sum256(chunk)
		}
	}
	return func() md5simd.Hasher { return &chunkHasher{Hash: sha256.New(), hashes: hashes} }
}

// Write expects a whole chunk after each Reset, as the SDK writes them.
func (h *chunkHasher) Write(data []byte) (int, error) {
	if len(data) == chunkSize {
		if sum, exists := h.hashes[[idSize]byte(data)]; exists {
			h.known = sum[:]
			return len(data), nil
		}
	}
	return h.Hash.Write(data)
}

func (h *chunkHasher) Sum(start []byte) []byte {
	if h.known != nil {
		return append(start, h.known...)
	}
	return h.Hash.Sum(start)
}

func (h *chunkHasher) Reset() {
	h.known = nil
	h.Hash.Reset()
}

func (h *chunkHasher) Close() {}
