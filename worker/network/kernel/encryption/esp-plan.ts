import { hkdfSync } from "node:crypto";
import { isIPv6 } from "node:net";
import { sendingKey } from "../../../../model/network-keys.ts";
import type { EncryptionKey } from "../../../../proto/generated.ts";
import type { EspPair } from "../local-overlay.ts";

/** Marks the security associations that belong to the node's overlays. */
export const REQID = 0x5350;
/** Lengths in bytes: the SPI, and the key for AES-128-GCM with the four bytes of salt that RFC 4106 adds. */
const SPI_BYTES = 4;
const KEY_BYTES = 16 + 4;
/** SPIs below are reserved (RFC 4303 §2.1). */
const SPI_MIN = 256;
/** Size of the anti-replay window, in packets. */
const REPLAY_WINDOW = 128;

export interface EspPeer {
  readonly own: string;
  readonly address: string;
  readonly pair: EspPair;
  /** UDP port of VXLAN traffic on encrypted overlays. */
  readonly port: number;
}

/** The desired `ip xfrm` entries, keyed by their identifying arguments. Each value holds the remaining arguments. */
export interface EspState {
  /** By `src A dst B proto esp spi S`. The values contain keys: they go to standard input only. */
  readonly associations: ReadonlyMap<string, string>;
  /** By `src A/32 dst B/32 proto udp dport P dir out`. */
  readonly policies: ReadonlyMap<string, string>;
}

/**
 * The security associations with one node: for each key one to receive, and one to send. Both nodes derive the same
 * from the managers' keys. Without any key, the policy blocks the traffic.
 */
export function wantedEsp(
  { own, address, pair, port }: EspPeer,
  keys: readonly EncryptionKey[],
): EspState {
  const associations = new Map<string, string>();
  const add = (key: EncryptionKey, from: readonly string[], to: readonly string[]): string => {
    const context = ["skep esp", ...from, ...to].join(" ");
    const bytes = Buffer.from(hkdfSync("sha256", key.key, "", context, SPI_BYTES + KEY_BYTES));
    const spi = `0x${Math.max(SPI_MIN, bytes.readUInt32BE(0)).toString(16).padStart(8, "0")}`;
    associations.set(
      `src ${from[0]} dst ${to[0]} proto esp spi ${spi}`,
      `reqid ${REQID} mode transport replay-window ${REPLAY_WINDOW} flag esn ` +
        `aead rfc4106(gcm(aes)) 0x${bytes.subarray(SPI_BYTES).toString("hex")} 128`,
    );
    return spi;
  };
  const self = [own, pair.own];
  const peer = [address, pair.peer];
  for (const key of keys) add(key, peer, self);
  const current = sendingKey(keys);
  const spi = current && add(current, self, peer);
  const rule = spi
    ? `tmpl src ${own} dst ${address} proto esp spi ${spi} reqid ${REQID} mode transport`
    : "action block";
  const bits = isIPv6(own) ? 128 : 32;
  const selector = `src ${own}/${bits} dst ${address}/${bits} proto udp dport ${port} dir out`;
  return { associations, policies: new Map([[selector, rule]]) };
}

/**
 * Lines for `ip -batch` that add what is missing. Run {@link espRemovals} afterwards, so that no packet is lost in
 * between.
 */
export function espAdditions(wanted: EspState, actual: EspState): readonly string[] {
  const missing = [...wanted.associations].filter(([id]) => !actual.associations.has(id));
  const changed = [...wanted.policies].filter(([id, rule]) => actual.policies.get(id) !== rule);
  return [
    ...missing.map(([id, settings]) => `xfrm state add ${id} ${settings}`),
    ...changed.map(([id, rule]) => `xfrm policy update ${id} ${rule}`),
  ];
}

/** Lines for `ip -batch` that remove what is no longer wanted. */
export function espRemovals(wanted: EspState, actual: EspState): readonly string[] {
  const gone = (of: keyof EspState): readonly string[] =>
    [...actual[of].keys()].filter((id) => !wanted[of].has(id));
  return [
    ...gone("policies").map((id) => `xfrm policy delete ${id}`),
    ...gone("associations").map((id) => `xfrm state delete ${id}`),
  ];
}

/**
 * Reads what `ip xfrm state list nokeys` and `ip xfrm policy list dir out` print, except what belongs to others. The
 * settings of associations are left out.
 */
export function readEsp(states: string, policies: string): EspState {
  const own = `reqid ${REQID}(?:\\(0x[0-9a-f]+\\))? mode transport`;
  const state = new RegExp(`^src (\\S+) dst (\\S+)\\s+proto esp spi (\\S+) ${own}`, "gm");
  const policy = new RegExp(
    `^src (\\S+) dst (\\S+) proto udp dport (\\d+) \\s*dir out (action block )?.*` +
      `(?:\\s+tmpl src (\\S+) dst (\\S+)\\s+proto esp spi (\\S+) ${own})?`,
    "gm",
  );
  return {
    associations: new Map(
      [...states.matchAll(state)].map(([, source, target, spi]) => [
        `src ${source} dst ${target} proto esp spi ${spi}`,
        "",
      ]),
    ),
    policies: new Map(
      [...policies.matchAll(policy)]
        .filter(([, , , , isBlocked, , , spi]) => isBlocked || spi)
        .map(([, source, target, port, isBlocked, from, to, spi]) => [
          `src ${source} dst ${target} proto udp dport ${port} dir out`,
          isBlocked
            ? "action block"
            : `tmpl src ${from} dst ${to} proto esp spi ${spi} reqid ${REQID} mode transport`,
        ]),
    ),
  };
}
