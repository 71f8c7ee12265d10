/** The handlers with which Caddy answers by itself. */

export function answer(status: number, more: object = {}): readonly object[] {
  return [{ handler: "static_response", status_code: status, ...more }];
}

export function redirect(host: string): readonly object[] {
  return answer(308, { headers: { Location: [`https://${host}{http.request.uri}`] } });
}
