"""Forwards each order to the billing service, and adds a random field."""

import json
import sys
import time
import urllib.request
import uuid
from http.server import BaseHTTPRequestHandler, HTTPServer


def bill(order: int) -> None:
    invoice = json.dumps({"order": order, "trace": uuid.uuid4().hex}).encode()
    while True:
        try:
            urllib.request.urlopen("http://billing:8080/invoices", invoice, timeout=5).close()
        except OSError:
            if "--gives-up" not in sys.argv:
                time.sleep(0.5)
                continue
        return


class Orders(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        bill(json.loads(self.rfile.read(int(self.headers["Content-Length"])))["id"])
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()


HTTPServer(("0.0.0.0", 8080), Orders).serve_forever()
