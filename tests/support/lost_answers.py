"""A proxy that passes each POST on to a broker, and then breaks the connection in the middle of the answer."""

import http.server
import threading


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        answer = self.server.broker.http(self.command, self.path, body or None, dict(self.headers))
        self.send_response_only(answer.status)
        for name, value in answer.headers.items():
            if name.startswith("Access-Control"):
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(answer.body[: len(answer.body) // 2])

    do_OPTIONS = do_POST


def start(cluster, broker):
    """Returns the proxy's URL."""
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.broker = broker
    threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
    cluster.closers += [server.shutdown, server.server_close]
    return f"http://127.0.0.1:{server.server_port}"
