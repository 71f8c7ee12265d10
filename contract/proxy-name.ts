/** The name of the proxy's service, and of its network. */
export const PROXY_NAME = "skep-proxy";
