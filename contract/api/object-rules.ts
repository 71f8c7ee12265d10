/*
 * What a swarm demands of names and sizes. The managers refuse what breaks these rules, and the reader of Compose
 * files says where it stands.
 */

/** Names of services and networks must be valid DNS labels (RFC 1035 §2.3.1). */
const DNS_NAME = /^[a-zA-Z0-9](?:[-_]*[A-Za-z0-9]+)*$/;
const DNS_NAME_LENGTH_MAX = 63;
/** Names of secrets and configs must be valid file names. */
const FILE_NAME = /^[a-zA-Z0-9]+(?:[a-zA-Z0-9-_.]*[a-zA-Z0-9])?$/;
const FILE_NAME_LENGTH_MAX = 64;

/** Sizes that secrets and configs have to stay below, bytes: every manager holds them in memory. */
export const BYTES_LIMITS = { secrets: 500 << 10, configs: 1000 << 10 } as const;

/** Why `name` cannot be that of a service or a network, in Docker's words; undefined if it can. */
export function wrongDnsName(name: string): string | undefined {
  // Checks the length first, because the pattern backtracks on long hostile names.
  if (name.length > DNS_NAME_LENGTH_MAX)
    return `name must be ${DNS_NAME_LENGTH_MAX} characters or fewer`;
  return DNS_NAME.test(name) ? undefined : "name must be valid as a DNS name component";
}

/** Why `name` cannot be that of a secret or a config, in Docker's words; undefined if it can. */
export function wrongFileName(name: string): string | undefined {
  if (name.length <= FILE_NAME_LENGTH_MAX && FILE_NAME.test(name)) return undefined;
  return (
    `invalid name, only ${FILE_NAME_LENGTH_MAX} [a-zA-Z0-9-_.] characters allowed, ` +
    "and the start and end character must be [a-zA-Z0-9]"
  );
}
