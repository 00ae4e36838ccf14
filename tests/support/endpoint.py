"""A local HTTP server that receives the requests of hooks."""

import socket
import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace

from support.cluster import wait_for


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        length = int(self.headers.get("Content-Length", 0))
        request = SimpleNamespace(method=self.command, path=self.path, headers=self.headers, body=self.rfile.read(length))
        if len(request.body) < length:  # the broker was killed
            return
        answer = request.answer = self.server.answer(request)
        self.server.requests.append(request)
        for piece in head(answer) if isinstance(answer, int) else answer:
            self.wfile.write(piece)

    do_GET = do_PUT = do_POST


def head(status, *headers):
    return ["\r\n".join([f"HTTP/1.1 {status} X", "Content-Length: 0", *headers, "", ""]).encode()]


class Endpoint(ThreadingHTTPServer):
    """`answer(request)` returns a status, or the pieces of a raw answer. The server ends with the cluster."""

    request_queue_size = 128

    def __init__(self, cluster, answer=lambda request: 200, certificate=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.answer, self.requests = answer, []
        self.url = f"{'https' if certificate else 'http'}://127.0.0.1:{self.server_port}"
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.serve_forever, daemon=True).start()
        cluster.closers.append(self.close)

    def handle_error(self, request, client_address):
        """Brokers hang up on bad answers and bad certificates."""

    def close(self):
        self.socket.shutdown(socket.SHUT_RDWR)  # wakes serve_forever()
        self.shutdown()
        self.server_close()

    def accepted(self):
        return [request.body.decode() for request in self.requests if request.answer == 200]

    def wait(self, count):
        wait_for(lambda: len(self.requests) >= count, 20, f"{count} requests")
        return self.requests
