package podstream

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
)

// A replica generates its key at its start and publishes the public key in the API server. The agents derive their key
// from a shared secret. Both sides compare only public keys, so no certificate expires and clocks may differ.

// protocol is the ALPN name. Change it with any change of the encoding or of the transmitted fields: an agent then
// watches the pods itself until a replica of its own release runs.
const protocol = "causeway-pods/1"

func clientKey(secret []byte) (ed25519.PrivateKey, error) {
	seed, err := hkdf.Key(sha256.New, secret, nil, "causeway pod stream client", ed25519.SeedSize)
	if err != nil {
		return nil, err
	}
	return ed25519.NewKeyFromSeed(seed), nil
}

// tlsConfig returns the configuration of either side. It accepts only a peer with the given public key.
func tlsConfig(own ed25519.PrivateKey, peer ed25519.PublicKey) (*tls.Config, error) {
	certificate, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, own.Public(), own)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{protocol}, SessionTicketsDisabled: true,
		Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: own}},
		ClientAuth:   tls.RequireAnyClientCert, InsecureSkipVerify: true, // VerifyConnection replaces the check of the chain
		VerifyConnection: func(c tls.ConnectionState) error {
			if len(c.PeerCertificates) == 0 || !peer.Equal(c.PeerCertificates[0].PublicKey) {
				return errors.New("the peer has an unknown key")
			}
			if c.NegotiatedProtocol != protocol {
				return errors.New("the peer does not support " + protocol)
			}
			return nil
		},
	}, nil
}
