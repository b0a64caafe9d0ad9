// The main configuration of an nginx that stays in the foreground, and writes only to its own folder.

const TEMPORARY_FOLDERS = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  .map((kind) => `${kind}_temp_path ${kind};`)
  .join(' ');

/** The workers must run as the nodes' user. As another user, no client could be a local admin anyway. */
const USER = process.getuid?.() === 0 ? 'user root;' : '';

/** `http` goes into the context of that name, and starts on the first line. */
export function nginxConfig(http: string): string {
  return `${USER} daemon off; pid nginx.pid; events {} http { ${TEMPORARY_FOLDERS} access_log off; ${http}\n}\n`;
}
