import type { Readable } from "node:stream";
import type Docker from "dockerode";
import { onAbort } from "../../../lib/abort.ts";
import type { BaseModules } from "../../../lib/base-modules.ts";
import { every, sleep } from "../../../lib/clock.ts";
import { NODE_ID_LABEL, TASK_ID_LABEL } from "../../../contract/api/labels.ts";
import { messageOf } from "../../../lib/errors.ts";
import { addTo, deleteFrom } from "../../../lib/multimap.ts";
import { engineCall } from "./engine-client.ts";

const RECONNECT_MS = 500;
/** A new connection replays the events of this period, so that none is missed in between. */
const REPLAY_SECONDS = 5;

/** An engine drops events that are not read in time, so listeners are also called at this interval. */
const REFRESH_MS = 60_000;

/** Called for every event of its subject; null = events may have been missed, and `subject` is empty. */
export type EventListener = (action: string | null, subject: string, actor?: EventActor) => void;

export interface EventActor {
  readonly ID?: string;
  readonly Attributes?: Readonly<Record<string, string>>;
}

export interface EngineEvent {
  readonly Action?: string;
  readonly Actor?: EventActor;
}

/** The wildcard subject: its listeners are called for all subjects. */
export const ALL_SUBJECTS = "";

export interface EventTopic {
  /** Filters in the engine's format. */
  readonly filters: Readonly<Record<string, readonly string[]>>;
  /** Returns the subject of an event, by which listeners subscribe. */
  readonly subjectOf: (actor: EventActor) => string;
}

/** Events of the containers of a node's tasks; the subject is the task's id. */
export function taskEvents(nodeId: string): EventTopic {
  return {
    filters: {
      type: ["container"],
      event: ["start", "kill", "die", "destroy", "health_status", "pause", "unpause"],
      label: [`${NODE_ID_LABEL}=${nodeId}`],
    },
    subjectOf: ({ Attributes: attributes }) => attributes?.[TASK_ID_LABEL] ?? "",
  };
}

/**
 * Events of containers that join or leave networks, including by starting or exiting, or are renamed; the subject is
 * the container's id.
 */
export const MEMBERSHIP: EventTopic = {
  filters: {
    type: ["container", "network"],
    event: ["create", "connect", "start", "rename", "die", "disconnect", "destroy"],
  },
  subjectOf: ({ ID: id = "", Attributes: attributes }) => attributes?.["container"] ?? id,
};

export interface EngineModules extends Pick<BaseModules, "clock" | "log"> {
  readonly docker: Docker;
}

/**
 * A single stream of the engine's events on a topic, for any number of listeners. It only reports that something
 * happened, and listeners look up the details. After an interruption all listeners are called.
 */
export class EngineEvents {
  readonly #topic: EventTopic;
  readonly #modules: EngineModules;
  readonly #listeners = new Map<string, Set<EventListener>>();
  readonly #onConnected = new Set<() => void>();
  readonly #onInterrupted = new Set<() => void>();
  #connected = false;
  #connections = 0;
  /** Why there is no stream, so that each reason is logged once; empty if there is or was one. */
  #failure = "";

  constructor(topic: EventTopic, modules: EngineModules) {
    this.#topic = topic;
    this.#modules = modules;
  }

  get connected(): boolean {
    return this.#connected;
  }

  get connections(): number {
    return this.#connections;
  }

  /** Calls `listener` whenever a stream has ended; returns the unsubscriber. */
  onInterrupted(listener: () => void): () => void {
    this.#onInterrupted.add(listener);
    return () => this.#onInterrupted.delete(listener);
  }

  /** Calls `listener` for every event of the subject; returns the unsubscriber. */
  subscribe(subject: string, listener: EventListener): () => void {
    addTo(this.#listeners, subject, listener);
    return () => deleteFrom(this.#listeners, subject, listener);
  }

  /** Calls `listener` whenever a stream has started, also after an interruption; returns the unsubscriber. */
  onConnected(listener: () => void): () => void {
    this.#onConnected.add(listener);
    return () => this.#onConnected.delete(listener);
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#modules;
    while (!signal.aborted) {
      try {
        await this.#listen(signal);
      } catch (error) {
        if (signal.aborted) return;
        const failure = messageOf(error);
        if (failure !== this.#failure)
          log.warn({ err: error }, "events of the docker engine ended");
        this.#failure = failure;
      }
      this.#notifyAll();
      if (!signal.aborted) await sleep(clock, RECONNECT_MS, signal);
    }
  }

  async #listen(signal: AbortSignal): Promise<void> {
    const { docker, clock } = this.#modules;
    const filters = JSON.stringify(this.#topic.filters);
    const since = Math.floor(clock.now() / 1000) - REPLAY_SECONDS;
    const stream = (await engineCall(
      () => docker.getEvents({ filters, since }),
      signal,
    )) as Readable;
    stream.setEncoding("utf8");
    const release = onAbort(signal, () => stream.destroy());
    const cancel = every(clock, REFRESH_MS, () => this.#notifyAll());
    try {
      this.#connected = true;
      this.#connections++;
      this.#failure = "";
      this.#notifyAll();
      for (const listener of this.#onConnected) listener();
      let rest = "";
      for await (const chunk of stream) {
        const lines = (rest + String(chunk)).split("\n");
        rest = lines.pop() ?? "";
        for (const line of lines) this.#notify(JSON.parse(line));
      }
    } finally {
      this.#connected = false;
      cancel();
      release();
      stream.destroy();
      for (const listener of this.#onInterrupted) listener();
    }
  }

  #notify({ Action: action = "", Actor: actor }: EngineEvent): void {
    const subject = this.#topic.subjectOf(actor ?? {});
    for (const key of new Set([subject, ALL_SUBJECTS]))
      for (const listener of this.#listeners.get(key) ?? []) listener(action, subject, actor);
  }

  #notifyAll(): void {
    for (const listeners of this.#listeners.values())
      for (const listener of listeners) listener(null, "");
  }
}
