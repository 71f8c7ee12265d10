/** The caller, as identified by the certificate of its connection. */
export interface Caller {
  /** The certificate's common name; empty for a caller without a certificate. */
  readonly nodeId: string;
  /** From the organisational unit; `none` for a caller without a certificate. */
  readonly role: "manager" | "worker" | "none";
  /** The certificate's organisation. */
  readonly clusterId: string;
  /** IP address of the caller; empty for a call within the process. */
  readonly addr: string;
  /**
   * The person behind the call, as identified by the HTTP API of `nodeId`: on its socket, a name from
   * contract/local-user.ts, otherwise the name of a certificate or a token. Undefined for calls that a program makes by itself.
   */
  readonly person?: string | undefined;
  /** The person's role, if it is below admin. */
  readonly rank?: string | undefined;
  /** The team that the person acts for. */
  readonly team?: string | undefined;
  /** The person's HTTP request: method and path. */
  readonly verb?: string | undefined;
  /** Names the trace of that request and its span (W3C Trace Context). Undefined if it is not traced. */
  readonly traceparent?: string | undefined;
}

/** The context of a request, local or remote. */
export interface Call {
  /** Aborts when the caller disconnects or its deadline passes. */
  readonly signal: AbortSignal;
  /** On whose behalf the call is made. */
  readonly caller: Caller;
}
