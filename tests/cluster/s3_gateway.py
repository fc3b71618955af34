"""S3 gateways of a local cluster, and their clients. boto3 comes from build/s3-clients (`make deps`)."""
import http.client
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile

from harness import ROOT, Skip, limit, run, wait_for

sys.path.insert(0, f"{ROOT}/build/s3-clients")
for variable in [name for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")]:
    del os.environ[variable]
os.environ.update(AWS_CONFIG_FILE="/dev/null", AWS_SHARED_CREDENTIALS_FILE="/dev/null", AWS_EC2_METADATA_DISABLED="true")


def variables_in(printed):
    return dict(re.findall(r"^export (AWS_\w+)=(.*)$", printed.decode(), re.M))


def s3_key(c, name, *options):
    """Makes a named key, and returns its variables."""
    c.skua("admin", "key", "add", name, *options)
    return variables_in(c.skua("admin", "key", "show", name, "--s3").stdout)


def client(url, key, verify=None, **config):
    """boto3 with its defaults, but it repeats no request unless `retries` says so."""
    try:
        import boto3.session
        import botocore.config
    except ImportError as e:
        raise Skip("boto3 is missing; `make deps` installs it") from e
    config = botocore.config.Config(**{"retries": {"total_max_attempts": 1}, "read_timeout": limit(60), **config})
    return boto3.session.Session().client("s3", endpoint_url=url, region_name="us-east-1", verify=verify, config=config,
                                          aws_access_key_id=key["AWS_ACCESS_KEY_ID"], aws_secret_access_key=key["AWS_SECRET_ACCESS_KEY"])


def run_client(c, gateway, key, packages, *command):
    """Runs a program that finds the gateway by the usual variables. Python finds the packages in build/PACKAGES."""
    if not os.path.isdir(f"{ROOT}/build/{packages}"):
        raise Skip(f"build/{packages} is missing; see tools/deps.sh")
    env = {**key, "AWS_ENDPOINT_URL": gateway.url, "AWS_REGION": "us-east-1", "AWS_DEFAULT_REGION": "us-east-1", "HOME": c.scratch,
           "PYTHONPATH": f"{ROOT}/build/{packages}"}
    return run(*command, env=env, timeout=limit(120)).stdout


def error_of(call, **arguments):
    """Returns S3's code; for HEAD and for 304, which have no body, the status."""
    import botocore.exceptions
    try:
        call(**arguments)
    except botocore.exceptions.ClientError as e:
        return e.response["Error"]["Code"]
    return None


def body_of(s3, key, bucket="data", **arguments):
    return s3.get_object(Bucket=bucket, Key=key, **arguments)["Body"].read()


def keys_in(s3, bucket="data", **arguments):
    """Keys and common prefixes of all pages."""
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, **arguments)
    return [name for page in pages for name in sorted([one["Key"] for one in page.get("Contents", [])] +
                                                      [one["Prefix"] for one in page.get("CommonPrefixes", [])])]


class Gateway:
    """A process that must end cleanly on SIGTERM, unless the test has killed it."""

    def __init__(self, c, *options):
        self.folder = tempfile.mkdtemp(prefix="s3-", dir=c.scratch)
        self.command = [c.binary("skua-s3"), "--address-file", f"{self.folder}/address", *map(str, options)]
        self.env, self.address = c.env, "127.0.0.1:0"
        self.start()
        self.url = ("https://" if "--certificate" in options else "http://") + self.address

    def start(self):
        with open(f"{self.folder}/log", "ab") as log:
            self.process = subprocess.Popen([*self.command, "--listen", self.address], env=self.env, stderr=log)
        wait_for(lambda: os.path.exists(f"{self.folder}/address") or self.process.poll() is not None, 30, "the gateway")
        assert self.process.poll() is None, self.log()
        with open(f"{self.folder}/address", encoding="ascii") as f:
            self.address = f.read().strip()
        os.remove(f"{self.folder}/address")

    def kill(self):
        self.process.kill()
        self.process.wait()

    def log(self):
        with open(f"{self.folder}/log", encoding="utf-8", errors="replace") as f:
            return f.read()

    def connect(self):
        host, port = self.address.split(":")
        return socket.create_connection((host, int(port)), timeout=limit(20))

    def head(self, key, method, path, headers):
        """The bytes of a signed request without its body. Nothing changes the path."""
        import botocore.auth
        import botocore.awsrequest
        import botocore.credentials
        request = botocore.awsrequest.AWSRequest(method, self.url + path, {"Host": self.address, "x-amz-content-sha256": "UNSIGNED-PAYLOAD", **headers})
        signer = botocore.auth.SigV4Auth(botocore.credentials.Credentials(key["AWS_ACCESS_KEY_ID"], key["AWS_SECRET_ACCESS_KEY"]), "s3", "us-east-1")
        signer._normalize_url_path = lambda as_it_is: as_it_is
        signer.add_auth(request)
        return "".join([f"{method} {path} HTTP/1.1\r\n", *(f"{name}: {value}\r\n" for name, value in request.headers.items()), "\r\n"]).encode()

    def send(self, request):
        with self.connect() as s:
            s.sendall(request)
            return response_on(s)

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        try:
            if self.process.returncode is None:
                self.process.send_signal(signal.SIGTERM)
                assert self.process.wait(limit(30)) == 0 or kind, self.log()
        finally:
            self.kill()
            if kind:
                print("--- gateway\n" + self.log()[-3000:])


def response_on(s):
    """Returns the status, and S3's code or else the body."""
    response = http.client.HTTPResponse(s)
    response.begin()
    body = response.read()
    code = re.search(rb"<Error><Code>(\w+)<", body)
    return response.status, code[1].decode() if code else body
