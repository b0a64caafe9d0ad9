// Participants for load: answer every branch call with 200 at once, as cheaply as Node can (straight on
// sockets).
//
// Run as its own process: prints "listening PORT", serves until its standard input closes.

import { type AddressInfo, createServer } from 'node:net';
import { HttpMessages } from './http-messages.ts';

const BODY = '{"dtm_result":"SUCCESS"}';

/** With the headers that an ordinary server sends. */
function currentAnswer(): Buffer {
  const headers = `Content-Type: application/json\r\nDate: ${new Date().toUTCString()}\r\nContent-Length: ${BODY.length}`;
  return Buffer.from(`HTTP/1.1 200 OK\r\n${headers}\r\n\r\n${BODY}`);
}

let answer = currentAnswer();
setInterval(() => {
  answer = currentAnswer();
}, 1000);

const server = createServer({ noDelay: true }, (socket) => {
  const requests = new HttpMessages(() => socket.write(answer));
  socket.on('data', (bytes) => requests.read(bytes.toString('latin1')));
  socket.on('error', () => undefined);
});
server.listen(0, '127.0.0.1', () => {
  console.log(`listening ${(server.address() as AddressInfo).port}`);
});
process.stdin.resume().on('end', () => process.exit(0));
