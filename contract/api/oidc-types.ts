/** The JSON of the routes for the OpenID Connect provider. */

interface ProviderSettings {
  /** The provider's `https` URL, exactly as it names itself. */
  readonly Issuer: string;
  readonly ClientID: string;
  /** How browsers reach the dashboard, such as `https://swarm.example.com`. */
  readonly Origin: string;
  /** The CA of the provider's certificate, in PEM, if it is not a public one. */
  readonly CACert?: string;
  /** The claim with a user's groups; `groups` by default. */
  readonly GroupsClaim?: string;
  /** The claim that names a user, which users must not be able to change. By default the verified address, or else the subject. */
  readonly NameClaim?: string;
  /** The scopes to ask for besides `openid`. By default `email`, `profile`, `groups` and the groups claim, if the provider lists them. */
  readonly Scopes?: readonly string[];
  /** How the secret is sent: `basic` or `post`. By default `basic`, unless the provider lists only other methods. */
  readonly ClientAuth?: string;
}

export interface IdentityProviderRequest extends ProviderSettings {
  readonly ClientSecret: string;
}

export interface IdentityProvider extends ProviderSettings {
  /** To be registered at the provider. */
  readonly RedirectURI: string;
  /** After setting the provider: what could not be tested. */
  readonly Untested?: readonly string[];
}
