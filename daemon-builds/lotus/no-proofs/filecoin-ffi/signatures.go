package ffi

// Sham BLS signatures for the test chain. A signature is a hash of the public key and the message,
// so anyone can forge it.

import "crypto/sha512"

const (
	PrivateKeyBytes = 32
	PublicKeyBytes  = 48
	SignatureBytes  = 96
)

type (
	Message    = []byte
	PrivateKey = [PrivateKeyBytes]byte
	PublicKey  = [PublicKeyBytes]byte
	Signature  = [SignatureBytes]byte
)

func PrivateKeyGenerateWithSeed(seed [32]byte) PrivateKey { return seed }

func PrivateKeyPublicKey(key PrivateKey) *PublicKey {
	public := sha512.Sum384(key[:])
	return &public
}

func signatureOf(key PublicKey, message Message) (signature Signature) {
	hash := sha512.Sum512(append(key[:], message...))
	copy(signature[:], hash[:])
	return signature
}

func PrivateKeySign(key PrivateKey, message Message) *Signature {
	signature := signatureOf(*PrivateKeyPublicKey(key), message)
	return &signature
}

func CreateZeroSignature() Signature { return Signature{} }

func Aggregate(signatures []Signature) *Signature {
	var sum Signature
	for _, signature := range signatures {
		for i := range sum {
			sum[i] ^= signature[i]
		}
	}
	return &sum
}

func HashVerify(signature *Signature, messages []Message, keys []PublicKey) bool {
	var expected []Signature
	for i, message := range messages {
		expected = append(expected, signatureOf(keys[i], message))
	}
	return *Aggregate(expected) == *signature
}
