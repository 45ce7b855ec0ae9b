### The texts of the playground.

hold-count = { $count }개 보류
hold-elections = 선거만
hold-elections-hint = 투표, 사전 투표, 리더 알림에서만 멈춥니다
hold-hold = 보류
hold-how = 메시지로 이동하거나 그림에서 메시지를 클릭하면 보류할 수 있습니다.
hold-later-messages-wait = 같은 링크의 이후 메시지는 보류한 메시지 뒤에서 기다립니다.
hold-link = { $from } → { $to } 메시지 보류
hold-messages = 메시지
hold-release = 전달
hold-release-link = { $from } → { $to } 메시지 전달
hold-routine = 주기적 메시지 포함
hold-routine-hint = 하트비트, 빈 페치, 연결 시도에서도 멈춥니다
live-actions = 나의 조작
live-as-scenario = 지금까지 한 일이 곧 시나리오입니다
live-be-a-client = 직접 레코드를 하나 보내거나 전부 읽어 볼 수도 있습니다.
live-change-seed = 시드 { $seed }에서 같은 조작을 반복할까요? 현재 실행은 새 실행으로 바뀝니다.
live-click-arrow = 화살표를 누르면 { $node }에서 그 노드로 가는 패킷이 버려집니다.
live-click-node = 노드를 눌러 장애를 일으켜 보세요
live-close = 닫기
live-compare = 비교
live-consume = 읽기
live-delete = 실행 삭제
live-delete-run = 실행 { $number } 및 그 조작을 삭제할까요?
live-differs-after-reload = 이 파일로는 새로 고치기 전과 다른 실행이 됩니다. 내 클러스터에서 원본을 추가하세요.
live-download-rust-test = Rust 테스트 내려받기
live-download-scenario = 시나리오 내려받기
live-earlier-runs = 이전 실행으로: { $name }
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
live-masked-files = 새로 고친 뒤에는 시뮬레이션하는 설정만 남긴 파일로 실행합니다.
live-needs-files = 시나리오는 다음 파일과 함께 압축 파일로 내려받으며, 비밀 정보는 가려지지 않습니다: { $files }. Rust 테스트에서는 이 파일을 Cargo.toml 옆에 복사하고 “import” 기능을 켜세요.
live-no-files = 이 탭에 파일을 보관하지 못했습니다. 내 클러스터에서 다시 추가하세요.
live-no-more-events = 이후 이벤트가 없습니다.
live-pause = 일시 정지
live-power-loss = 전원 차단
live-produce = 보내기
live-reconnect = 다시 연결
live-replace-run = 실행은 { $max }개까지 보관됩니다. 이 실행의 이후 부분과 이후 조작을 버리고 계속할까요?
live-replay = 누가 실행해도 결과가 같습니다. 시드 { $seed }, 핑거프린트 { $fingerprint }.
live-resume = 재개
live-run = 실행 { $number }
live-run-for-another-minute = 1분 더 실행
live-same-until = 두 실행은 { $time }까지 같습니다.
live-seed = 시드
live-shut-down = 정상 종료
live-start = 시작
live-too-many-actions = 한 실행에서는 { $max }번까지 조작할 수 있습니다.
live-topic = 토픽
live-two-runs-have-same = 두 실행의 이벤트가 같습니다.
share-edited-link = 보낸 사람이 본 것과 다른 실행입니다. 링크가 수정되었거나 다른 빌드에서 만들어졌습니다.
share-title = 이 실행 공유하기
share-step = 이 단계 공유하기
share-embed = 내 페이지에 그림 넣기
share-different-run = 보낸 사람이 본 것과 다른 실행입니다. 링크는 버전 { $linked }에서 만들어졌고, 이 페이지는 버전 { $current }입니다.
share-impossible = 링크를 만들지 않았습니다. 비밀로 보이는 값을 가리면 다른 실행이 됩니다.
share-include-files = 내 파일을 비밀 정보 없이 링크에 넣기
share-review = 링크에는 정확히 아래 내용이 들어갑니다. 보내기 전에 살펴보세요.
share-same-run = 버전 { $linked }에서 만든 링크입니다. 버전 { $current }에서도 실행 결과는 같습니다.
site-add = 추가
site-discard-runs = 파일을 바꾸면 이 클러스터에서 한 실행이 사라집니다. 계속할까요?
site-docker-compose-strimzi-helm = Docker Compose, Strimzi, helm template, Terraform, server.properties, 스냅샷
site-drop-files = 파일이나 폴더를 여기에 놓거나, 파일을 고르세요
site-files-have-errors = 클러스터 파일에 오류가 있어 장애를 시뮬레이션하지 않았습니다.
site-files-lost = 새로 고치면서 다음 파일을 보관하지 못했습니다. 다시 추가하세요: { $files }
site-files-not-kept = 이 파일은 새로 고치면 사라집니다.
site-files-replaced = 교체한 파일: { $files }
site-files-restored = 새로 고치면서 파일에서 비밀 정보를 빼고 시뮬레이션하는 설정만 보관했습니다. 장애는 계속 일으킬 수 있습니다. 분석하려면 파일을 다시 추가하세요: { $files }
site-files-title = 내 클러스터는 어디까지 견딜까요?
site-files-unrelated = 클러스터 파일 형식이 아니어서 읽지 않은 파일: { $files }
site-forget-files = 파일 지우기
site-inject-faults = 직접 장애 일으키기
site-keep-both = 둘 다 유지
site-library-hint = 하나를 골라 지켜보다가 언제든 끼어들 수 있습니다.
site-next-message = 다음 메시지
site-no-scenario-matches = 일치하는 시나리오가 없습니다.
site-or-paste-file = 또는 파일 내용을 붙여 넣으세요
site-other-findings = 파일에 대한 경고와 참고 사항
site-previous-message = 이전 메시지
site-remove-file = { $file } 제거
site-result = 결과
site-share = 공유
site-unknown-scenario = 라이브러리에 없는 시나리오입니다: { $name }
site-what-can-happen-cluster = 클러스터에 일어날 수 있는 일
site-your-files-stay-on = 파일은 이 컴퓨터를 벗어나지 않고, 실제 클러스터는 건드리지 않습니다.
form-brokers = 브로커
form-discard-runs = 클러스터를 바꾸면 지금까지의 실행과 조작 없이 새로 시작합니다. 계속할까요?
form-replicas = 복제 계수
form-title = 클러스터 설정. 바꾸면 새로 실행합니다.
form-voters =
    { $mode ->
        [kraft] 컨트롤러
       *[zookeeper] 주키퍼 서버
    }
