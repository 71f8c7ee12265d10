/**
 * The proxy's default image. It names the version of Caddy that the tests run. Before 2.11.1, concurrent TLS handshakes can starve,
 * and 2.11.4 drops request headers with an underscore in their names.
 */
export const CADDY_IMAGE = "caddy:2.11.2";
