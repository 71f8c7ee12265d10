/**
 * A finished part of a trace. It is identified by its subject rather than an id, so that every process can refer to the
 * spans that others write.
 */
export interface Span {
  /** The `traceparent` of the request that led to it: the trace, and the request's own span. */
  readonly traceparent: string;
  /** What it is about, such as a task and a step; unique for the request. Empty for the request itself. */
  readonly subject: string;
  /** The subject of the span that led to this one. @default the request */
  readonly parent?: string;
  /** For the request: the client's span. @default none: the trace begins here */
  readonly clientSpanId?: string | undefined;
  /** The same for all objects; distinguishing details belong in the attributes. */
  readonly name: string;
  /** Whether it answers a request from another process. @default false */
  readonly isServer?: boolean;
  /** Wall clock, milliseconds since the Unix epoch. */
  readonly startMs: number;
  readonly endMs: number;
  readonly attributes: Readonly<Record<string, string | number>>;
  /** @default false */
  readonly isFailed?: boolean;
}

/** A span and its trace, as a `traceparent` names them: hexadecimal ids. */
export interface SpanContext {
  readonly traceId: string;
  readonly spanId: string;
  readonly isSampled: boolean;
}

export interface TracedRequest {
  /** Identifies the trace and the request's own span, for code that continues the trace. */
  readonly traceparent: string;
  /** The client's span, which is the parent of the request's. @default none: the trace begins here */
  readonly clientSpanId?: string | undefined;
}

/** Sends spans to a collector. Never waits and never throws. */
export interface Tracer {
  add(span: Span): void;
}

export interface RequestTracer extends Tracer {
  /** Continues the trace that a client's `traceparent` names, or begins one. Undefined if it is not sampled. */
  begin(traceparent: string | undefined): TracedRequest | undefined;
}

/** Reads a `traceparent` (W3C Trace Context, version 00 or newer); undefined if it is not valid. */
export function readTraceparent(text: string): SpanContext | undefined {
  const form =
    /^(?!ff)[\da-f]{2}-(?!0{32})([\da-f]{32})-(?!0{16})([\da-f]{16})-([\da-f]{2})(?:$|(?<!^00.{53})-)/;
  const [, traceId, spanId, flags = ""] = form.exec(text) ?? [];
  if (traceId === undefined || spanId === undefined) return undefined;
  return { traceId, spanId, isSampled: (Number.parseInt(flags, 16) & 1) === 1 };
}

export function traceparentOf({ traceId, spanId }: Omit<SpanContext, "isSampled">): string {
  return `00-${traceId}-${spanId}-01`;
}
