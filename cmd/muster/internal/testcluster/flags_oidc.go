package testcluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/pflag"
	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"
)

// oidcFlags are kube-apiserver's short form of an AuthenticationConfiguration with one issuer.
type oidcFlags struct {
	issuer, clientID, caFile      string
	usernameClaim, usernamePrefix string
	groupsClaim, groupsPrefix     string
	requiredClaims                []string
}

func (o *oidcFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&o.issuer, "oidc-issuer-url", "", "")
	flags.StringVar(&o.clientID, "oidc-client-id", "", "")
	flags.StringVar(&o.caFile, "oidc-ca-file", "", "")
	flags.StringVar(&o.usernameClaim, "oidc-username-claim", "sub", "")
	flags.StringVar(&o.usernamePrefix, "oidc-username-prefix", "", "")
	flags.StringVar(&o.groupsClaim, "oidc-groups-claim", "", "")
	flags.StringVar(&o.groupsPrefix, "oidc-groups-prefix", "", "")
	flags.StringArrayVar(&o.requiredClaims, "oidc-required-claim", nil, "")
}

// configuration returns the encoded AuthenticationConfiguration, or nil without an issuer.
func (o *oidcFlags) configuration() ([]byte, error) {
	if o.issuer == "" && o.clientID == "" {
		return nil, nil
	}
	if o.issuer == "" || o.clientID == "" {
		return nil, errors.New("set both --oidc-issuer-url and --oidc-client-id")
	}
	jwt := apiserverv1.JWTAuthenticator{Issuer: apiserverv1.Issuer{URL: o.issuer, Audiences: []string{o.clientID}}}
	jwt.ClaimMappings.Username = apiserverv1.PrefixedClaimOrExpression{Claim: o.usernameClaim, Prefix: new(o.effectivePrefix())}
	if o.groupsClaim != "" {
		jwt.ClaimMappings.Groups = apiserverv1.PrefixedClaimOrExpression{Claim: o.groupsClaim, Prefix: &o.groupsPrefix}
	}
	for _, pair := range o.requiredClaims {
		claim, value, _ := strings.Cut(pair, "=")
		jwt.ClaimValidationRules = append(jwt.ClaimValidationRules, apiserverv1.ClaimValidationRule{Claim: claim, RequiredValue: value})
	}
	if o.caFile != "" {
		ca, err := os.ReadFile(o.caFile)
		if err != nil {
			return nil, fmt.Errorf("--oidc-ca-file: %w", err)
		}
		jwt.Issuer.CertificateAuthority = string(ca)
	}
	return json.Marshal(apiserverv1.AuthenticationConfiguration{
		APIVersion: "apiserver.config.k8s.io/v1", Kind: "AuthenticationConfiguration",
		JWT: []apiserverv1.JWTAuthenticator{jwt},
	})
}

// effectivePrefix returns the prefix of user names. By default, names that are not email addresses begin with their issuer.
func (o *oidcFlags) effectivePrefix() string {
	switch {
	case o.usernamePrefix == "-":
		return ""
	case o.usernamePrefix == "" && o.usernameClaim != "email":
		return o.issuer + "#"
	}
	return o.usernamePrefix
}
