/** The proxy's default image. It names the version of Caddy that the tests run. */
export const CADDY_IMAGE = "caddy:2.11.2";
