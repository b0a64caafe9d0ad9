// The main configuration of an nginx that stays in the foreground, and writes only to its own folder.

const TEMPORARY_FOLDERS = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  .map((kind) => `${kind}_temp_path ${kind};`)
  .join(' ');

/** `http` goes into the context of that name, and starts on the first line. */
export function nginxConfig(http: string): string {
  return `daemon off; pid nginx.pid; events {} http { ${TEMPORARY_FOLDERS} access_log off; ${http}\n}\n`;
}
