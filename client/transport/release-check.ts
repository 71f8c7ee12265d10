import type { IncomingHttpHeaders } from "node:http";
import { BASELINE_HEADER } from "../../contract/api/extensions.ts";
import type { ServerVersion } from "../../contract/api/types.ts";
import { isUnsupportedVersion, unsupportedRelease } from "../../contract/baseline.ts";

/**
 * The paths that are allowed even on an unsupported swarmd. They show which version runs, and an installation requests
 * them before it replaces that version.
 */
const ALWAYS_ALLOWED: ReadonlySet<string> = new Set(["/_ping", "/version", "/info"]);

/**
 * Keeps a client from working with a swarmd that is older than the baseline, the oldest supported release. A reply with
 * {@link BASELINE_HEADER} rules that out. Only after a reply without it is the server asked for its version, so a
 * current swarmd costs no further request.
 */
export class ReleaseCheck {
  readonly #url: string;
  readonly #readVersion: () => Promise<ServerVersion>;
  #isCurrent = false;
  #isInDoubt = false;
  #version: Promise<string> | undefined;

  constructor(url: string, readVersion: () => Promise<ServerVersion>) {
    this.#url = url;
    this.#readVersion = readVersion;
  }

  noteReply(headers: IncomingHttpHeaders): void {
    this.#isCurrent ||= BASELINE_HEADER.toLowerCase() in headers;
    this.#isInDoubt ||= "api-version" in headers;
  }

  /** @throws SwarmError `failed-precondition` if the replies so far came from a swarmd older than the baseline */
  async check(path: string): Promise<void> {
    if (this.#isCurrent || !this.#isInDoubt || ALWAYS_ALLOWED.has(path)) return;
    // Docker has no component named Skep, so it passes. If the server does not answer, the caller's own request says
    // so.
    this.#version ??= this.#readVersion()
      .then(({ Components }) => Components?.find(({ Name }) => Name === "Skep")?.Version ?? "")
      .catch(() => "");
    if (isUnsupportedVersion(await this.#version))
      throw unsupportedRelease(`swarmd at ${this.#url}`);
  }
}
