import type { SwarmEvent } from "../../contract/api/types.ts";
import { BoundedMap } from "../../lib/bounded-map.ts";
import { messageOf } from "../../lib/errors.ts";
import type { ApiRequest } from "../api-request.ts";
import { overlayParts, type OverlayPart } from "./overlays-here.ts";
import { rewriteJson } from "./rewrite-json.ts";

/** How many networks of the engine a stream remembers; far more than a node has at a time. */
const KNOWN_MAX = 4_096;

/**
 * Translates network ids and names in one stream of engine events to those of overlays. Events have no labels, so the
 * engine is asked about each network, and the answer is cached for after the network is removed.
 */
export class OverlayEvents {
  readonly #request: ApiRequest;
  readonly #networks: readonly string[];
  /** By the engine's id; null for its own networks. */
  readonly #known = new BoundedMap<string, OverlayPart | null>(KNOWN_MAX);

  /** `networks` are the values of the filter `network`, which the engine cannot apply to the ids of overlays. */
  constructor(request: ApiRequest, networks: readonly string[]) {
    this.#request = request;
    this.#networks = networks;
  }

  /** Asks the engine for its networks. If it does not answer, their events are passed on unchanged. */
  async learn(): Promise<void> {
    const { node, log } = this.#request.modules;
    if (node.localState().state !== "active") return;
    try {
      for (const part of await overlayParts(this.#request)) this.#remember(part.localId, part);
    } catch (error) {
      log.debug({ reason: messageOf(error) }, "events may show the engine's ids of overlays");
    }
  }

  /** The event for the client; undefined if the filter excludes it. */
  async shown(line: string): Promise<string | undefined> {
    if (this.#networks.length === 0 && !line.includes('"network"')) return line;
    const { Type: type, Actor: actor } = JSON.parse(line) as Partial<SwarmEvent>;
    const { ID: id = "", Attributes: attributes } = actor ?? {};
    const part = type === "network" ? await this.#partOf(id) : null;
    const refs = [id, attributes?.["name"] ?? "", part?.id ?? ""];
    const isWanted = this.#networks.some((start) => refs.some((ref) => ref.startsWith(start)));
    if (this.#networks.length > 0 && !isWanted) return undefined;
    if (!part) return line;
    const Actor = { ID: part.id, Attributes: { ...attributes, name: part.name, type: "overlay" } };
    return rewriteJson(line, (event: SwarmEvent) => ({ ...event, Actor }));
  }

  async #partOf(localId: string): Promise<OverlayPart | null> {
    if (this.#known.get(localId) === undefined) await this.learn();
    const part = this.#known.get(localId) ?? null;
    this.#remember(localId, part);
    return part;
  }

  /** Evicts the least recently mentioned network. */
  #remember(localId: string, part: OverlayPart | null): void {
    this.#known.delete(localId);
    this.#known.set(localId, part);
  }
}
