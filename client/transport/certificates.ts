import { invalid, messageOf } from "../../lib/errors.ts";
import { textOf } from "../../lib/text-file.ts";
import type { Endpoint } from "./endpoint.ts";

/** PEM texts for a TLS connection, and the token that is sent over it. */
export interface Certificates {
  readonly ca?: Buffer;
  readonly cert?: Buffer;
  readonly key?: Buffer;
  readonly token?: string;
}

async function read(path: string, what: string): Promise<Buffer> {
  // Loaded here, because most commands read no certificates.
  const { readInput } = await import("../../lib/read-input.ts");
  try {
    return await readInput(path);
  } catch (cause) {
    throw invalid(`cannot read the ${what} ${path}: ${messageOf(cause)}`, { cause });
  }
}

async function readToken(path: string): Promise<string> {
  const token = textOf(await read(path, "token"), path).trim();
  if (/^[\x21-\x7e]+$/.test(token)) return token;
  throw invalid(`${path} does not contain a token: a single word of ASCII characters`);
}

/** Reads the endpoint's certificates; undefined without TLS. Throws `invalid` for files that cannot be read. */
export async function readCertificates(endpoint: Endpoint): Promise<Certificates | undefined> {
  if (endpoint.kind !== "tcp" || !endpoint.certificates) return undefined;
  const { ca, cert, key, token } = endpoint.certificates;
  return {
    ...(ca && { ca: await read(ca, "certificate") }),
    ...(cert && { cert: await read(cert, "certificate") }),
    ...(key && { key: await read(key, "key") }),
    ...(endpoint.token && { token: endpoint.token }),
    ...(token && { token: await readToken(token) }),
  };
}
