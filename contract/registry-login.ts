/** Docker Hub gives the same answer for a private image as for one that does not exist. */
const LOGIN_REFUSED = /access denied|unauthorized|authentication required|no basic auth|denied: /i;

/** A sentence to append to a registry's refusal, if a login could help. Otherwise empty. */
export function loginAdvice({ message }: { readonly message: string }): string {
  return LOGIN_REFUSED.test(message)
    ? ". If the image is private, run docker login and add --with-registry-auth"
    : "";
}
