/** The options of the driver `bridge`, which mean nothing to an overlay. */
export const BRIDGE_OPTION_PREFIX = "com.docker.network.bridge.";

/** The options and values that restrict nothing. Any other may be one that does. */
const UNRESTRICTING =
  /^(?:(?:name|default_bridge|trusted_host_interfaces)=.*|(?:enable_icc|enable_ip_masquerade)=(?:true|t|1)|inhibit_ipv4=(?:false|f|0)|host_binding_ipv4=(?:0\.0\.0\.0|::)|gateway_mode_ipv[46]=nat(?:-unprotected)?)$/i;

/** Why an overlay cannot have these options; undefined if it can. */
export function wrongOverlayOptions(
  options: Readonly<Record<string, string>> = {},
): string | undefined {
  const option = Object.entries(options)
    .map((entry) => entry.join("="))
    .find(
      (text) =>
        text.startsWith(BRIDGE_OPTION_PREFIX) &&
        !UNRESTRICTING.test(text.slice(BRIDGE_OPTION_PREFIX.length)),
    );
  return (
    option &&
    `an overlay cannot enforce ${option}: remove it. To restrict traffic, use separate or internal networks, and give each port its address`
  );
}
