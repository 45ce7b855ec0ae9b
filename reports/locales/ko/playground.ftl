### The texts of the playground.

hold-count = { $count }개 보류
hold-hold = 보류
hold-how = 메시지로 이동하거나 그림에서 메시지를 클릭하면 보류할 수 있습니다.
hold-later-messages-wait = 같은 링크의 이후 메시지는 보류한 메시지 뒤에서 기다립니다.
hold-link = { $from } → { $to } 메시지 보류
hold-messages = 메시지
hold-release = 전달
hold-release-link = { $from } → { $to } 메시지 전달
hold-routine = 주기적 메시지 포함
hold-routine-hint = 하트비트, 빈 페치, 연결 시도에서도 멈춥니다
live-acknowledged-records-were-lost = 성공 응답을 받은 레코드가 유실되었습니다.
live-actions = 나의 조작
live-as-scenario = 지금까지 한 일이 곧 시나리오입니다
live-be-a-client = 직접 레코드를 하나 보내거나 전부 읽어 볼 수도 있습니다.
live-click-arrow = 화살표를 누르면 { $node }에서 그 노드로 가는 패킷이 버려집니다.
live-click-node = 노드를 눌러 장애를 일으켜 보세요
live-close = 닫기
live-compare = 비교
live-consume = 읽기
live-download-rust-test = Rust 테스트 내려받기
live-download-scenario = 시나리오 내려받기
live-expire-session = 세션 만료
live-expire-session-hint =
    { $mode ->
        [kraft] 펜싱될 때까지 컨트롤러와의 연결을 끊습니다.
       *[zookeeper] 세션이 만료될 때까지 주키퍼와 통신하지 못하게 합니다.
    }
live-fill-disk = 디스크 채우기
live-fork-hint = 어느 시점으로든 돌아가 다르게 해 보고 비교할 수 있습니다.
live-free-disk = 디스크 공간 확보
live-go-back = 직전으로
live-in-the-past = 지금은 과거입니다. 여기서 조작하면 새 실행이 시작되고, 이 실행은 그대로 남습니다.
live-isolate = 네트워크 차단
live-kill = 강제 종료
live-needs-files = 다음 파일을 이 이름 그대로 시나리오 옆에 두어야 합니다. 비밀 정보는 가려지지 않습니다:
live-no-client-has-been = 아직 처리된 클라이언트 요청이 없습니다.
live-no-leader-no-outage =
    { $mode ->
        [kraft] 액티브 컨트롤러가 없지만 중단된 클라이언트는 없습니다.
       *[zookeeper] 주키퍼에 리더가 없지만 중단된 클라이언트는 없습니다.
    }
live-no-more-events = 이후 이벤트가 없습니다.
live-no-outage = 중단된 클라이언트가 없습니다.
live-outage = 중단됨: { $clients }
live-pause = 일시 정지
live-power-loss = 전원 차단
live-produce = 보내기
live-reconnect = 다시 연결
live-replay = 누가 실행해도 결과가 같습니다. 시드 { $seed }, 핑거프린트 { $fingerprint }.
live-resume = 재개
live-run = 실행 { $number }
live-run-for-another-minute = 1분 더 실행
live-same-until = 두 실행은 { $time }까지 같습니다.
live-seed = 시드 { $seed }
live-shut-down = 정상 종료
live-start = 시작
live-topic = 토픽
live-two-runs-have-same = 두 실행의 이벤트가 같습니다.
live-violation = 불변 조건이나 기대 조건이 위반되었습니다.
share-title = 이 실행 공유하기
share-step = 이 단계 공유하기
share-embed = 내 페이지에 그림 넣기
share-different-run = 보낸 사람이 본 것과 다른 실행입니다. 링크는 버전 { $linked }에서 만들어졌고, 이 페이지는 버전 { $current }입니다.
share-impossible = 링크를 만들지 않았습니다. 비밀로 보이는 값을 가리면 다른 실행이 됩니다.
share-include-files = 내 파일을 비밀 정보 없이 링크에 넣기
share-review = 링크에는 정확히 아래 내용이 들어갑니다. 보내기 전에 살펴보세요.
share-same-run = 버전 { $linked }에서 만든 링크입니다. 버전 { $current }에서도 실행 결과는 같습니다.
site-add = 추가
site-docker-compose-strimzi-helm = Docker Compose, Strimzi, helm template, Terraform, server.properties, 스냅샷
site-drop-files = 파일이나 폴더를 여기에 놓거나, 파일을 고르세요
site-files-title = 내 클러스터는 어디까지 견딜까요?
site-inject-faults = 직접 장애 일으키기
site-library-hint = 하나를 골라 지켜보다가 언제든 끼어들 수 있습니다.
site-next-message = 다음 메시지
site-or-paste-file = 또는 파일 내용을 붙여 넣으세요
site-previous-message = 이전 메시지
site-remove-file = { $file } 제거
site-result = 결과
site-share = 공유
site-what-can-happen-cluster = 클러스터에 일어날 수 있는 일
site-your-files-stay-on = 파일은 이 컴퓨터를 벗어나지 않고, 실제 클러스터는 건드리지 않습니다.
form-brokers = 브로커
form-replicas = 복제 계수
form-title = 클러스터 설정. 바꾸면 새로 실행합니다.
form-voters =
    { $mode ->
        [kraft] 컨트롤러
       *[zookeeper] 주키퍼 서버
    }
