"""uvicorn's command, without the ping of its workers.

The supervisor holds both ends of the ping's pipe. If a worker is killed during a ping, it therefore waits for the whole
--timeout-worker-healthcheck before it starts a new one. Without pings it still notices a worker's exit.
"""
from uvicorn.main import main
from uvicorn.supervisors.multiprocess import Process

if __name__ == "__main__":
    Process.ping = lambda self, timeout: True
    main()
